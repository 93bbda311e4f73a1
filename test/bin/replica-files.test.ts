/** @module-tag slow */
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { parametersOf } from '../../trainer/formats/mur/container.ts';
import { encodeContainer } from '../../trainer/formats/mur/encode-container.ts';
import { topologyOf } from '../../trainer/models/zoo.ts';
import { writeDigits } from '../support/digits-folder.ts';
import { trainedContainer } from '../support/trained-container.ts';
import { murmurInProcess } from './in-process.ts';

const dataset = digitsDataset({ seed: 1, train: 1500, test: 300 });
let folder: string;
let parameters: Float32Array;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-files-'));
  const container = await trainedContainer(topologyOf('mlp-100').topology, dataset, 150);
  parameters = parametersOf(container);
  await writeFile(join(folder, 'small.mur'), encodeContainer(container));
  await writeDigits(join(folder, 'idx'), dataset);
  await mkdir(join(folder, 'empty'));
});
afterAll(() => rm(folder, { recursive: true }));

test('inspect reports the size of every tensor, as text and as JSON', async () => {
  const { status, stdout, stderr } = await murmurInProcess(['inspect', 'small.mur'], folder);
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  expect(stdout).toMatch(/^trained, fingerprint 0123456789abcdef$/m);
  expect(stdout).toMatch(/^dense_1\/kernel +784 x 100 +\d+\.\d\d % +31 +\S+ +[\d.]+ +[\d,]+ +[\d,]+$/m);
  expect(stdout).toMatch(/^dense_2\/bias +10 +\d+\.\d\d % +float32 +32\.800 +41/m);
  expect(stdout).toMatch(/: [\d.]+ times smaller than float32 \(318 kB\)$/m);
  const json = JSON.parse((await murmurInProcess(['inspect', 'small.mur', '--json'], folder)).stdout);
  expect(json).toMatchObject({ model: 'trained', parameters: 79_510 });
  expect(json.bytes).toBe((await readFile(join(folder, 'small.mur'))).length);
});

test('evaluate scores a model on a folder of files and on generated digits', async () => {
  const files = await murmurInProcess(['evaluate', 'small.mur', '--data', 'idx', '--json'], folder);
  expect(files).toMatchObject({ status: 0, stderr: '' });
  const score = JSON.parse(files.stdout);
  expect(score).toMatchObject({ samples: 300, data: 'mnist' });
  expect(score.accuracy).toBeGreaterThan(0.6);
  const digits = await murmurInProcess(['evaluate', 'small.mur', '--data', 'digits', '--seed', '2'], folder);
  expect(digits).toMatchObject({ status: 0, stderr: '' });
  expect(digits.stdout).toMatch(/^accuracy [6-9]\d\.\d\d % on 4,000 samples of digits \(\S+\)\n$/);
});

test('shrink writes a smaller file and scores it on held-out samples', async () => {
  const args = ['shrink', 'small.mur', '--data', 'idx', '--loss', '5', '--out', 'smaller.mur', '--json'];
  const { status, stdout, stderr } = await murmurInProcess(args, folder);
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  const report = JSON.parse(stdout);
  expect(report).toMatchObject({ samples: 150, bytes: (await readFile(join(folder, 'smaller.mur'))).length });
  expect(report.bytes).toBeLessThan(report.bytesBefore / 1.5);
  expect(report.accuracy).toBeGreaterThan(report.accuracyBefore - 0.1);
  const longer = await murmurInProcess([...args, '--search', 'genetic'], folder);
  expect(JSON.parse(longer.stdout).bytes).toBeLessThanOrEqual(report.bytes);
  for (const [flag, value, problem] of [
    ['--loss', 'none', 'expected percentage points'],
    ['--search', 'random', 'expected one of "error-bound", "genetic", "controller"'],
  ] as const) {
    const refused = await murmurInProcess([...args, flag, value], folder);
    expect(refused.stderr).toMatch(new RegExp(`^murmur: ${flag}: ${problem}[^\\n]+\\n$`));
    expect(refused.status).toBe(2);
  }
});

test('evaluate refuses a folder without a data set', async () => {
  const { status, stderr } = await murmurInProcess(['evaluate', 'small.mur', '--data', 'empty'], folder);
  expect(stderr).toMatch(/^murmur: --data: no data set found at empty; give the path of a folder with [^\n]+\n$/);
  expect(status).toBe(2);
});

test('export writes what TensorFlow.js loads: model.json and the weights beside it', async () => {
  const args = ['export', 'small.mur', '--to', 'tfjs', '--out', 'web/model'];
  const stdout = 'exported trained to web/model\nits outputs are logits; apply a softmax to get probabilities\n';
  expect(await murmurInProcess(args, folder)).toEqual({ status: 0, stdout, stderr: '' });
  expect(await readdir(join(folder, 'web/model'))).toEqual(['model.json', 'weights.bin']);
  const { weightsManifest, userDefinedMetadata } = JSON.parse(
    await readFile(join(folder, 'web/model/model.json'), 'utf8'),
  );
  expect(weightsManifest[0].paths).toEqual(['weights.bin']);
  expect(userDefinedMetadata.input).toMatch(/ from 0 \(black\) to 1 \(white\): byte \/ 255$/);
  const weights = new Uint8Array(await readFile(join(folder, 'web/model/weights.bin')));
  expect(new Float32Array(weights.buffer)).toEqual(parameters);
});

test('export writes safetensors with the input format in the header', async () => {
  const args = ['export', 'small.mur', '--to', 'safetensors', '--out', 'small.safetensors'];
  expect(await murmurInProcess(args, folder)).toMatchObject({ status: 0, stderr: '' });
  const bytes = await readFile(join(folder, 'small.safetensors'));
  const { __metadata__: metadata } = JSON.parse(bytes.toString('utf8', 8, 8 + Number(bytes.readBigUInt64LE())));
  expect(metadata).toMatchObject({ model: 'trained', input: expect.stringContaining('byte / 255') });
});

test('export refuses a place that it cannot write to', async () => {
  const args = ['export', 'small.mur', '--to', 'safetensors', '--out', 'small.mur/model'];
  const { status, stderr } = await murmurInProcess(args, folder);
  expect(stderr).toMatch(/^murmur: --out: cannot write small.mur\/model; make sure small.mur is writable[^\n]+\n$/);
  expect(status).toBe(2);
});
