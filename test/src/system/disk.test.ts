import { chmod, mkdir, mkdtemp, open, rm, symlink, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nodeDisk } from '../../../src/system/disk.ts';
import { failureOf } from '../../support/failures.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-disk-'));
  await writeFile(join(folder, 'file'), 'seven b');
  await mkdir(join(folder, 'folder'));
  await symlink('file', join(folder, 'link'));
  await symlink('nowhere', join(folder, 'dangling'));
  await symlink('circle', join(folder, 'circle'));
});
afterAll(() => rm(folder, { recursive: true }));

const read = (name: string, maxBytes = 100) => nodeDisk.read(join(folder, name), maxBytes);
const readNow = async (name: string, maxBytes = 100) => nodeDisk.readNow(join(folder, name), maxBytes);
const ways = [['read', read] as const, ['readNow', readNow] as const];

test.each(ways)('%s returns files and symlinks to files, and null for anything else', async (_, read) => {
  expect(Buffer.from((await read('file'))!).toString()).toBe('seven b');
  expect(await read('link', 7)).toHaveLength(7);
  for (const name of ['absent', 'folder', 'dangling', 'file/within', 'folder/absent'])
    expect(await read(name)).toBeNull();
});

test.each(ways)('%s rejects an oversized file before reading it', async (_, read) => {
  const { failure } = await failureOf(read('file', 6), 'DATA_CORRUPT');
  expect(failure).toMatchObject({ field: 'size', problem: 'is 7 bytes, which exceeds the limit of 6' });
});

test.each(ways)('%s reports a symlink loop with its path and a hint', async (_, read) => {
  const { failure } = await failureOf(read('circle'), 'DATA_MISSING');
  expect(failure).toMatchObject({ path: join(folder, 'circle'), hint: 'make the file readable (ELOOP)' });
});

// Root may read any file.
if (process.getuid?.() !== 0)
  test('reports a file without read permission', async () => {
    await writeFile(join(folder, 'secret'), '');
    await chmod(join(folder, 'secret'), 0);
    const { failure } = await failureOf(read('secret'), 'DATA_MISSING');
    expect(failure).toMatchObject({ hint: 'make the file readable (EACCES)' });
  });

test('reads parts of a file of any size', async () => {
  const path = join(folder, 'large');
  const size = 6 * 2 ** 30;
  const sparse = await open(path, 'w');
  await sparse.write('the end', size - 7);
  await sparse.close();
  const file = (await nodeDisk.open(path))!;
  expect(file.size).toBe(size);
  expect(Buffer.from(file.read(size - 3, 3)).toString()).toBe('end');
  expect(file.read(0, 2)).toEqual(Uint8Array.of(0, 0));
  await truncate(path, 10);
  const { failure } = await failureOf(() => file.read(8, 4), 'DATA_CORRUPT');
  expect(failure).toMatchObject({ file: path, problem: 'shrank to 10 bytes after the file was opened' });
  for (const name of ['absent', 'folder', 'dangling', 'file/within']) {
    expect(await nodeDisk.open(join(folder, name))).toBeNull();
  }
  await failureOf(nodeDisk.open(join(folder, 'circle')), 'DATA_MISSING');
});
