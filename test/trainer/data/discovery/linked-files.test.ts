import { symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { nodeDisk } from '../../../../src/system/disk.ts';
import { loadDataset } from '../../../../trainer/data/load.ts';
import { failureOf } from '../../../support/failures.ts';
import { load, write } from '../text/text-folders.ts';

const TEXT = 'the quick brown fox jumps over the lazy dog\n'.repeat(200);
const TABLE = `x,y\n${Array.from({ length: 40 }, (_, row) => `${row % 7},${row % 2 ? 'a' : 'b'}\n`).join('')}`;

async function withLink(files: Record<string, string>, target: string, name = 'link'): Promise<string> {
  const root = await write(files);
  await symlink(target, join(root, 'data', name));
  return join(root, 'data');
}

test.each([
  ['text', { 'data/a.txt': TEXT, 'more/b.txt': TEXT }, /link\/b\.txt/],
  ['table', { 'data/train-1.csv': TABLE, 'more/train-2.csv': TABLE }, /link\/train-2\.csv/],
])('%s behind a link to a folder is not lost silently', async (kind, files, named) => {
  const loading = load(await withLink(files, '../more'), { kind });
  expect((await failureOf(loading, 'DATA_MISSING')).message).toMatch(named);
});

test.each([
  ['text', 'b.txt', { 'data/a.txt': TEXT }],
  ['table', 'train_2.csv', { 'data/train_0.csv': TABLE, 'data/train_1.csv': TABLE }],
  ['table', 'test.csv', { 'data/train.csv': TABLE }],
  ['images', 'bird', { 'data/cat/1.png': '', 'data/dog/1.png': '' }],
])('%s: the broken link %s is refused', async (kind, name, files) => {
  const loading = load(await withLink(files, 'unmounted', name), { kind });
  expect((await failureOf(loading, 'DATA_MISSING')).message).toContain(`${name} is a broken link`);
});

test('a second training file is not ignored because it lacks a column', async () => {
  const path = await write({ 'train.csv': TABLE.replace(/^(.+)$/gm, 'z,$1'), 'train2.csv': TABLE, 'test.csv': TABLE });
  expect((await failureOf(load(path, { kind: 'table' }), 'DATA_MISSING')).message).toContain('train2.csv');
});

test('a link back into the folder loses nothing', async () => {
  expect((await load(await withLink({ 'data/a.txt': TEXT }, '.'))).losses).toEqual([]);
});

test('a text folder with an unreadable subfolder is refused', async () => {
  const path = await write({ 'a.txt': TEXT, 'locked/b.txt': TEXT });
  // Root can list any folder.
  const denied = new Error('permission denied');
  const list: typeof nodeDisk.list = (folder, most) =>
    folder.endsWith('locked') ? Promise.reject(denied) : nodeDisk.list(folder, most);
  const files = { disk: { ...nodeDisk, list }, cacheFolder: '' };
  await expect(loadDataset({ kind: 'text', path, train: null, test: null }, 1, files)).rejects.toBe(denied);
});
