import { expect, test } from 'vitest';
import { usageFromMetadata, usageMetadata } from '../../../../trainer/formats/interchange/usage-metadata.ts';
import { topologyOf } from '../../../../trainer/models/zoo.ts';

test('export metadata comes from the usage section, or else from the input shape', () => {
  const metadata = usageMetadata({ model: topologyOf('lenet-300-100') });
  expect(metadata).toMatchObject({
    input: expect.stringContaining('byte / 255'),
    task: 'classification',
    classes: ['0', '1', '2', '3', '4', '5', '6', '7', '8', '9'],
    preparation: { input: { kind: 'pictures', shape: [28, 28, 1], mean: [0], deviation: [1] } },
  });
  expect(usageFromMetadata(metadata)?.preparation.input.kind).toBe('images');
});

test('a tokenizer.json is exported separately and unchanged', () => {
  const preparation = {
    input: { kind: 'text', tokens: { kind: 'tokenizer', json: '{"a":1}' } },
    outputs: null,
  } as const;
  expect(usageMetadata({ model: topologyOf('gpt-char'), usage: { task: 'next-token', preparation } })).toEqual({
    input: '64 token IDs, each below 65',
    task: 'next-token',
    preparation: { input: { kind: 'text', tokens: { kind: 'tokenizer' } }, outputs: null },
    tokenizer: '{"a":1}',
  });
});
