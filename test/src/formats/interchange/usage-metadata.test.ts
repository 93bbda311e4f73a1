import { expect, test } from 'vitest';
import { usageMetadata } from '../../../../src/formats/interchange/usage-metadata.ts';
import { topologyOf } from '../../../../src/models/zoo.ts';

test('an export says what its file does, and for a file that says nothing what the shape of a sample tells', () => {
  const metadata = usageMetadata({ model: topologyOf('lenet-300-100') });
  expect(metadata).toMatchObject({
    input: expect.stringContaining('byte / 255'),
    task: 'classification',
    classes: ['0', '1', '2', '3', '4', '5', '6', '7', '8', '9'],
    preparation: { input: { kind: 'pictures', shape: [28, 28, 1], mean: [0], deviation: [1] } },
  });
});

test('a tokenizer.json stands by itself, as its library reads it', () => {
  const preparation = {
    input: { kind: 'text', tokens: { kind: 'tokenizer', json: '{"a":1}' } },
    outputs: null,
  } as const;
  expect(usageMetadata({ model: topologyOf('gpt-char'), usage: { task: 'next-token', preparation } })).toEqual({
    input: 'numbers of 64 tokens, each below 65',
    task: 'next-token',
    preparation: { input: { kind: 'text', tokens: { kind: 'tokenizer' } }, outputs: null },
    tokenizer: '{"a":1}',
  });
});
