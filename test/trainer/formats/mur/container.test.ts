import { readFileSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { tensorCoders } from '../../../../src/compression/tensor-coders/tensor-coders.ts';
import { leb128 } from '../../../../src/support/bytes.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { parametersOf } from '../../../../trainer/formats/mur/container.ts';
import { encodeContainer } from '../../../../trainer/formats/mur/encode-container.ts';
import { readContainer } from '../../../../trainer/formats/mur/read-container.ts';
import { modelSpecOf } from '../../../../trainer/models/model-spec.ts';
import { inPieces, randomContainer } from '../../../support/containers.ts';
import { failureOf } from '../../../support/failures.ts';

const read = (bytes: Uint8Array, pieceBytes?: number) => readContainer('a.mur', inPieces(bytes, pieceBytes));
const sample = randomContainer(seededRandom('container'), 'mlp-100');
const sampleBytes = encodeContainer(sample);

describe('a container', () => {
  test('round-trips however the stream is chunked', async () => {
    await fc.assert(
      fc.property(
        fc.string(),
        fc.constantFrom('pooled-mlp-64', 'cifar10-cnn'),
        fc.integer({ min: 1, max: 255 }),
        fc.integer({ min: 1, max: 70_000 }),
        async (seed, model, levels, pieceBytes) => {
          const container = randomContainer(seededRandom(seed), model, { levels, density: 0.3 });
          const bytes = encodeContainer(container);
          const { bytes: length, storage, ...rest } = await read(bytes, pieceBytes);
          expect(rest).toEqual(container);
          expect(length).toBe(bytes.length);
          expect(storage).toHaveLength(container.tensors.length);
        },
      ),
      { numRuns: 12 },
    );
  });

  test('matches the example in the README', async () => {
    const readme = readFileSync(new URL('../../../../src/formats/mur/README.md', import.meta.url), 'utf8');
    const drawn = Buffer.from(/^6d7572 .+$/m.exec(readme)![0].replaceAll(' ', ''), 'hex');
    const { model, tensors } = await read(drawn);
    expect(model.name).toBe('tiny');
    expect(tensors).toEqual([
      { codes: Uint8Array.of(0, 1, 0, 2, 0, 0), codebook: Float32Array.of(-0.5, 0.25) },
      Float32Array.of(0, 0, 1),
    ]);
  });

  test('uses the requested coder for every tensor', async () => {
    const { storage, tensors } = await read(encodeContainer(sample, 'huffman'));
    expect(new Set(storage.map(({ coder }) => coder))).toEqual(new Set(['float32', 'huffman']));
    expect(tensors).toEqual(sample.tensors);
  });

  test('uses and reports the shortest coder for each tensor', async () => {
    const { layout } = modelSpecOf(sample.model.topology);
    const { storage } = await read(sampleBytes);
    for (const [index, { shape }] of layout.tensors.entries()) {
      const tensor = sample.tensors[index]!;
      if (tensor instanceof Float32Array) {
        expect(storage[index]).toEqual({ coder: 'float32', bytes: 1 + tensor.byteLength });
        continue;
      }
      const context = { shape, levels: tensor.codebook.length };
      const suitable = tensorCoders.filter((coder) => coder.suits?.(tensor.codes, context) ?? true);
      const lengths = suitable.map((coder) => coder.encode(tensor.codes, context).length);
      const shortest = Math.min(...lengths);
      const head = 1 + 1 + 2 * context.levels + leb128(shortest).length;
      const coder = suitable[lengths.indexOf(shortest)]!.name;
      expect(storage[index]).toEqual({ coder, bytes: head + shortest });
    }
  });

  test('cannot be written with a codebook that would not round-trip', () => {
    const { codes } = sample.tensors[0] as { codes: Uint8Array };
    for (const values of [[0.1], [1, 1], [1, 0.5], [70_000]]) {
      const tensors = sample.tensors.with(0, { codes, codebook: Float32Array.from(values) });
      expect(() => encodeContainer({ ...sample, tensors })).toThrow(RangeError);
    }
  });

  test('has all of its parameters in one vector, zero where they are pruned', () => {
    const parameters = parametersOf(sample);
    const { layout } = modelSpecOf(sample.model.topology);
    expect(parameters).toHaveLength(layout.size);
    const [kernel, bias] = sample.tensors as [{ codes: Uint8Array; codebook: Float32Array }, Float32Array];
    expect(parameters.subarray(78_400, 78_500)).toEqual(bias);
    kernel.codes.forEach((code, at) => {
      if (parameters[at] !== (code === 0 ? 0 : kernel.codebook[code - 1])) expect.fail(`entry ${at}`);
    });
  });
});

describe('a malformed file is rejected with FILE_INVALID, naming the file and the part:', () => {
  /** Returns the sample file with bytes replaced at `at` and the checksum corrected. */
  const changed = (at: number, ...values: number[]) => {
    const bytes = sampleBytes.slice();
    bytes.set(values, at);
    new DataView(bytes.buffer).setUint32(bytes.length - 4, crc32(bytes.subarray(0, -4)));
    return bytes;
  };
  const flipped = sampleBytes.slice();
  flipped[sampleBytes.length - 10]! ^= 1;
  /** The offset after the signature, the name "mlp-100", the topology and the fingerprint. */
  const tensorAt = 4 + 8 + 1 + sampleBytes[12]! + 8;

  test.each<[string, Uint8Array, string, RegExp]>([
    ['nothing', new Uint8Array(), 'length', /is truncated after 0 bytes/],
    ['another format', changed(0, 0x50), 'magic', /not a .mur file/],
    ['a later version', changed(3, 5), 'version', /is 5, but only 2 to 4 are supported/],
    ['named tensors', changed(3, 4), 'version', /weights without layers/],
    ['a name without end', changed(4, 0xff, 0xff), 'model name', /exceeds the limit of 192 bytes/],
    ['a name that is no text', changed(5, 0xff), 'model name', /not valid UTF-8/],
    ['a broken topology', changed(13, 0x20, 0x20), 'topology', /not a valid list of layers/],
    ['an unknown coder', changed(tensorAt, 0), 'dense_1/kernel', /coder unknown/],
    ['the codes of another coder', changed(tensorAt, (sampleBytes[tensorAt]! % 3) + 1), 'dense_1/kernel', /./],
    ['a codebook that does not ascend', changed(tensorAt + 2, 0, 0, 0, 0), 'dense_1/kernel', /ascend/],
    ['a codebook with an infinity', changed(tensorAt + 16, 0, 0x7c), 'dense_1/kernel', /NaN or infinity/],
    ['codes without end', changed(tensorAt + 18, 0xff, 0xff, 0xff, 0x7f), 'dense_1/kernel', /exceeds the limit/],
    ['a bit that has flipped', flipped, 'checksum', /does not match the contents/],
    ['one that was cut off', sampleBytes.subarray(0, -1), 'length', /is truncated after/],
    ['more behind the end', new Uint8Array([...sampleBytes, 0]), 'length', /unexpected data after/],
  ])('%s', async (_what, bytes, field, problem) => {
    const { failure, message } = await failureOf(read(bytes), 'FILE_INVALID');
    expect(failure).toMatchObject({ file: 'a.mur', field, problem: expect.stringMatching(problem) });
    expect(message).toMatch(/^a.mur: [^\n]+; [^\n]+$/);
  });
});

describe('the hint fits the cause of', () => {
  const withByte = (at: number, value: number, isIntact: boolean) => {
    const bytes = sampleBytes.with(at, value);
    if (isIntact) new DataView(bytes.buffer).setUint32(bytes.length - 4, crc32(bytes.subarray(0, -4)));
    return bytes;
  };
  const coderAt = 4 + 8 + 1 + sampleBytes[12]! + 8;

  test.each<[string, Uint8Array, RegExp]>([
    ['a file of another kind', Buffer.from('PK'), /^pass a .mur file/],
    ["an own loop's file", withByte(3, 4, true), /^load them into your own model with murmuration.load/],
    ['a later version', withByte(3, 5, true), /^upgrade Murmuration/],
    ['a later coder', withByte(coderAt, 99, true), /^upgrade Murmuration/],
    ['damage that looks like a later coder', withByte(coderAt, 99, false), /^copy the file again/],
    ['a file that was cut off', sampleBytes.subarray(0, 100), /^copy the file again/],
  ])('%s', async (_what, bytes, hint) => {
    for (const pieceBytes of [3, 1000]) {
      const { failure } = await failureOf(read(bytes, pieceBytes), 'FILE_INVALID');
      expect(failure).toMatchObject({ hint: expect.stringMatching(hint) });
    }
  });
});

test('the source is closed even if it is not fully read', async () => {
  let closed = 0;
  async function* source(bytes: Uint8Array) {
    try {
      yield* inPieces(bytes, 100);
    } finally {
      closed++;
    }
  }
  await readContainer('a.mur', source(sampleBytes));
  await failureOf(readContainer('a.mur', source(new Uint8Array(1000))), 'FILE_INVALID');
  expect(closed).toBe(2);
});
