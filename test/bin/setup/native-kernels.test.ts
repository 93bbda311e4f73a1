import { cp, mkdtemp, readdir, rm, utimes } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { buildNativeKernels, hasNativeKernels } from '../../../bin/setup/native-kernels.ts';
import { nativeKernelsFile } from '../../../trainer/compute/tensorflow/native-builds.ts';

const sources = fileURLToPath(new URL('../../../trainer/compute/kernels', import.meta.url));
let folder: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'kernels-'));
  await cp(sources, folder, { recursive: true, preserveTimestamps: true });
});
afterEach(() => rm(folder, { recursive: true, force: true }));

it('kernels that are older than their source are to be made anew', async () => {
  const made = join(folder, nativeKernelsFile());
  await cp(join(folder, 'module.cc'), made);
  expect(await hasNativeKernels(folder)).toBe(true);
  await utimes(made, 0, 0);
  expect(await hasNativeKernels(folder)).toBe(false);
  await rm(made);
  expect(await hasNativeKernels(folder)).toBe(false);
});

it('without a compiler it says what to install, and leaves nothing behind', async () => {
  const before = await readdir(folder);
  const built = buildNativeKernels(folder, { CXX: 'no-such-compiler' }, new AbortController().signal);
  await expect(built).rejects.toMatchObject({ code: 'BACKEND_UNAVAILABLE' });
  await expect(built).rejects.toThrow(/backend native: no-such-compiler is not on the path; install a C\+\+ compiler/);
  expect(await readdir(folder)).toEqual(before);
});
