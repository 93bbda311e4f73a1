import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { StateFolder } from '../../../peer/checkpoint/state-folder.ts';
import { nodeDisk } from '../../../src/system/disk.ts';
import { ModelOutput, reserveModelFolder } from '../../../trainer/run/model-output.ts';
import { onSmallDisk } from '../../support/small-disk.ts';

const model = Buffer.alloc(30_000, 7);

test('a disk without room is refused before training', { tags: 'root' }, ({ skip }) =>
  onSmallDisk(skip, 2 ** 16, async ({ path }) => {
    await expect(new ModelOutput(path, 0, null).reserve(50_000)).rejects.toThrow(/--models: .*ENOSPC/);
    const compressed = new ModelOutput(path, 0, null);
    await compressed.reserve(50_000, 2);
    await compressed.release();
    const state = await StateFolder.open(nodeDisk, path);
    await state.requireSpace(5_000);
    await expect(state.requireSpace(50_000)).rejects.toThrow(/cannot hold a checkpoint .*ENOSPC/);
    await state.close();
    expect(await readdir(path)).toEqual([]);
  }),
);

test('a model is saved on a disk that has filled up during training', { tags: 'root' }, ({ skip }) =>
  onSmallDisk(skip, 2 ** 17, async ({ path, fill }) => {
    const file = join(path, '0.mur');
    await reserveModelFolder(path, 1, 10_000);
    await fill(0);
    const output = new ModelOutput(path, 0, null);
    await output.reserve(10_000);
    expect(await output.write(model, null)).toEqual({ file, replicaBytes: model.length });
    expect(await readFile(file)).toEqual(model);
    expect((await readdir(path)).sort()).toEqual(['0.mur', 'filler']);
  }),
);

test('a model whose folder has become unusable goes to the state folder, with a failure', async () => {
  const state = await mkdtemp(join(tmpdir(), 'murmur-model-'));
  onTestFinished(() => rm(state, { recursive: true }));
  const models = join(state, 'models');
  await mkdir(models);
  const output = new ModelOutput(models, 0, state);
  await output.reserve(10_000);
  await rm(models, { recursive: true });
  await writeFile(models, '');
  const { file, failure } = await output.write(model, null);
  expect(file!.startsWith(state)).toBe(true);
  expect(await readFile(file!)).toEqual(model);
  expect(failure).toMatchObject({ code: 'SAVE_FAILED', message: expect.stringContaining(file!) });
});
