import { symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { nodeDisk } from '../../../../src/system/disk.ts';
import { loadDataset } from '../../../../trainer/data/load.ts';
import { failureOf } from '../../../support/failures.ts';
import { load, write } from '../text/text-folders.ts';

const TEXT = 'the quick brown fox jumps over the lazy dog\n'.repeat(200);
const TABLE = `x,y\n${Array.from({ length: 40 }, (_, row) => `${row % 7},${row % 2 ? 'a' : 'b'}\n`).join('')}`;

async function withLink(files: Record<string, string>, target: string): Promise<string> {
  const root = await write(files);
  await symlink(target, join(root, 'data', 'link'));
  return join(root, 'data');
}

test.each([
  ['text', { 'data/a.txt': TEXT, 'more/b.txt': TEXT }, /link\/b\.txt/],
  ['table', { 'data/train-1.csv': TABLE, 'more/train-2.csv': TABLE }, /link\/train-2\.csv/],
])('%s behind a link to a folder is not lost silently', async (kind, files, named) => {
  const loading = load(await withLink(files, '../more'), { kind });
  expect((await failureOf(loading, 'DATA_MISSING')).message).toMatch(named);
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
