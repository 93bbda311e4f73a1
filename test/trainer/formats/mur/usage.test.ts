import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { imagePreparation } from '../../../../trainer/data/images/normalization.ts';
import { encodeContainer } from '../../../../trainer/formats/mur/encode-container.ts';
import { readContainer } from '../../../../trainer/formats/mur/read-container.ts';
import { packUsage, type Usage, unpackUsage } from '../../../../trainer/formats/mur/usage.ts';
import { inPieces, randomContainer } from '../../../support/containers.ts';
import { failureOf } from '../../../support/failures.ts';

const sample = randomContainer(seededRandom('usage'), 'pooled-mlp-64');
const words = Array.from({ length: 50_000 }, (_, token) => [`${token.toString(36)}"\n`, token]);
const tables = Array.from({ length: 20_000 }, (_, at) => ({
  kind: 'number' as const,
  name: `column ${at}`,
  mean: Math.sqrt(at),
  deviation: Math.PI,
  missing: false,
}));

const usages: Record<string, Usage> = {
  images: { task: 'classification', preparation: imagePreparation([28, 28], ['0', 'seven', 'drei']) },
  'a vocabulary of 50,000 tokens': {
    task: 'next-token',
    preparation: {
      input: { kind: 'text', tokens: { kind: 'tokenizer', json: JSON.stringify(Object.fromEntries(words)) } },
      outputs: null,
    },
  },
  'a table of 20,000 columns': {
    task: 'regression',
    preparation: {
      input: { kind: 'table', columns: tables, target: 'price' },
      outputs: ['price'],
      scale: [{ mean: 3, deviation: 2 }],
    },
  },
};

describe('a file with a usage section has version 3:', () => {
  test.each(Object.entries(usages))('%s', async (_name, usage) => {
    const bytes = encodeContainer({ ...sample, usage });
    expect(bytes[3]).toBe(3);
    const { bytes: _, storage: __, ...read } = await readContainer('a.mur', inPieces(bytes, 10_000));
    expect(read).toEqual({ ...sample, usage });
  });

  test('a file without one has version 2', () => {
    expect(encodeContainer(sample)[3]).toBe(2);
  });
});

test('the input kind of images is stored as "pictures"', () => {
  expect(JSON.parse(`${inflateRawSync(packUsage(usages['images']!))}`).preparation.input.kind).toBe('pictures');
});

describe('an invalid usage section is rejected:', () => {
  const packed = (value: unknown) => deflateRawSync(typeof value === 'string' ? value : JSON.stringify(value));
  const { images } = usages as { images: Usage };
  test.each<[string, Uint8Array, RegExp]>([
    ['bytes that were not deflated', Uint8Array.of(7, 7, 7), /cannot be decompressed/],
    ['more than it may have', packed(' '.repeat(2 ** 26 + 1)), /cannot be decompressed/],
    ['a million values from a few bytes', packed(`[${'0,'.repeat(1e6)}0]`), /too many JSON values/],
    ['a text that is no JSON', packed('{"task":'), /not valid JSON/],
    ['an unknown task', packed({ ...images, task: 'sing' }), /^task: /],
    [
      'an unknown kind of input',
      packed({ ...images, preparation: { input: { kind: 'smell' } } }),
      /^preparation.input/,
    ],
    ['a field too many', packed({ ...images, more: 1 }), /more/],
  ])('%s', async (_what, bytes, problem) => {
    const { failure } = await failureOf(async () => unpackUsage(bytes), 'MESSAGE_INVALID');
    expect(failure).toMatchObject({ field: 'usage', problem: expect.stringMatching(problem) });
  });

  test('with the name of the file', async () => {
    const bytes = encodeContainer({ ...sample, usage: images });
    const at = Buffer.from(bytes).indexOf(packUsage(images));
    bytes[at] = 0xff;
    const { message } = await failureOf(readContainer('a.mur', inPieces(bytes)), 'FILE_INVALID');
    expect(message).toMatch(/^a.mur: usage: [^\n]+; copy the file again[^\n]+$/);
  });
});
