import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { BufferFile, fileStorage } from '../../loop/client/buffer-file.ts';
import { listTensors } from '../../loop/client/loop-tensors.ts';

test('buffers are restored with the checkpoint that they belong to, and only then', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'buffers-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const mean = new Float32Array(2);
  const tensors = () => listTensors({ tensors: { mean } }).map((each) => ({ ...each, role: 'buffer' as const }));
  for (const isRestored of [false, true, true]) {
    mean.fill(0);
    const file = await BufferFile.open(fileStorage, { folder, isRestored }, tensors);
    mean[0]!++;
    await file!.save();
  }
  expect([[...mean], await readdir(folder)]).toEqual([[3, 0], ['buffers.mur']]);
  mean.fill(0);
  await BufferFile.open(fileStorage, { folder, isRestored: false }, tensors);
  expect([[...mean], await readdir(folder)]).toEqual([[0, 0], []]);
});

test('the record of the data survives in the file', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'buffers-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const open = async () => (await BufferFile.open(fileStorage, { folder, isRestored: true }, () => []))!;
  const [first, later, file] = [[0.5, Number.NaN, 1e60], [1, 2], await open()];
  for (const items of [first, later]) file.data.add(items, true);
  expect(await file.save()).toBeNull();
  for (const items of [first, later]) expect((await open()).data.add(items, true)).toBeNull();
  expect((await open()).data.add(first.toReversed(), true)).toContain('differ');
});
