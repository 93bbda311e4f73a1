import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, test } from 'vitest';
import { uniformQuantizer } from '../../src/compression/quantizers/fixed-point.ts';
import { encodeContainer } from '../../trainer/formats/mur/encode-container.ts';
import { encodeOnnx } from '../../trainer/formats/onnx/encode-onnx.ts';
import { quantized, randomModel } from '../interop/onnx/models.ts';
import { chain, layer } from '../support/layer-examples.ts';
import { murmurInProcess } from './in-process.ts';
import { murmur } from './murmur.ts';

const folder = await mkdtemp(join(tmpdir(), 'murmur-export-'));
afterAll(() => rm(folder, { recursive: true }));

test('an export with a uniform grid names the setting that makes it fast', async () => {
  const container = quantized(randomModel(chain([64], layer('Dense', { units: 4 }))), { quantizer: uniformQuantizer });
  await writeFile(join(folder, 'grid.mur'), encodeContainer(container));
  const { status, stdout } = await murmur(['export', 'grid.mur', '--to', 'onnx', '--out', 'grid.onnx'], folder);
  expect(status).toBe(0);
  expect(stdout).toMatch(/^exported random to grid.onnx\n.*set session.disable_quant_qdq to 1/);
  expect(await readFile(join(folder, 'grid.onnx'))).toEqual(Buffer.from(encodeOnnx(container).bytes));
});

test('a file of swarm.save is refused with the cause and the fix', async () => {
  const file = fileURLToPath(new URL('../released/mur-4/replica.mur', import.meta.url));
  const { status, stderr } = await murmurInProcess(['export', file, '--to', 'onnx', '--out', 'own.onnx'], folder);
  expect(status).toBe(2);
  expect(stderr).toMatch(/written by swarm.save, and holds weights without layers; .*murmuration.load.*torch.onnx/);
  expect(existsSync(join(folder, 'own.onnx'))).toBe(false);
});
