import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { nodeDisk } from '../../../../src/system/disk.ts';
import { refuseHuggingFaceModel } from '../../../../trainer/formats/interchange/hugging-face.ts';

const root = mkdtempSync(join(tmpdir(), 'murmur-hub-'));
afterAll(() => rmSync(root, { recursive: true }));

/** The header of a safetensors file. */
function weights(shapes: Record<string, number[]>): Buffer {
  const tensors = Object.entries(shapes).map(([name, shape]) => [name, { dtype: 'F32', shape }]);
  const header = Buffer.from(JSON.stringify({ __metadata__: { format: 'pt' }, ...Object.fromEntries(tensors) }));
  const length = Buffer.alloc(8);
  length.writeUInt32LE(header.length);
  return Buffer.concat([length, header]);
}

function check(files: Record<string, string | Buffer>, name: string): Promise<void> {
  const folder = join(mkdtempSync(join(root, 'case-')), 'model');
  mkdirSync(folder);
  for (const [file, content] of Object.entries(files)) writeFileSync(join(folder, file), content);
  return refuseHuggingFaceModel(nodeDisk, join(folder, name), 'start');
}

const config = { 'config.json': '{"model_type":"gpt2"}' };
const large = weights({ 'transformer.wte.weight': [50_000, 9000], 'transformer.h.0.attn.bias': [1024, 1024] });

test.each(['', 'config.json', 'model.safetensors'])('names the kind and the size of a model, given %j', (name) =>
  expect(check({ ...config, 'model.safetensors': large }, name)).rejects.toThrow(
    'is a Hugging Face model (gpt2); Murmuration does not read such models, and it is too large: 450.0 million parameters',
  ),
);

test('adds up the shards', () => {
  const shards = { 'model-00001-of-00002.safetensors': large, 'model-00002-of-00002.safetensors': large };
  return expect(check(shards, 'model-00002-of-00002.safetensors')).rejects.toThrow('900.0 million');
});

test.each([
  ['small weights without a config', { 'w.safetensors': weights({ 'fc.weight': [2, 2] }) }, 'w.safetensors'],
  ['pickled weights', { ...config, 'pytorch_model.bin': 'PK' }, 'pytorch_model.bin'],
  ['an adapter', { 'adapter_config.json': '{"peft_type":"LORA"}' }, ''],
])('recognizes %s, and does not call it too large', (_, files, name) =>
  expect(check(files, name)).rejects.toThrow(/is a Hugging Face model.*such models; start from/),
);

test.each([
  ['model.safetensors', weights({ 'dense_1/kernel': [2, 2] })],
  ['model.json', '{"modelTopology":{}}'],
  ['0.mur', 'MUR'],
])('accepts a converted %s beside a Hugging Face config', (name, content) =>
  expect(check({ ...config, [name]: content }, name)).resolves.toBeUndefined(),
);
