import { mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { saveFiles } from '../../../src/system/save-files.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-save-'));
});
afterEach(() => rm(folder, { recursive: true }));

const path = (name: string) => join(folder, name);
const read = (file: string | null) => readFile(file!, 'utf8');
const save = (content: string, names = ['a.txt']) =>
  saveFiles(
    names.map((name) => [path(name), Buffer.from(content)]),
    { field: '--out' },
  );

test('every version is kept once, even if a backup has been edited', async () => {
  expect([await save('one'), await save('one')]).toEqual([null, null]);
  const [one, two] = [await save('two'), await save('one')];
  expect(await save('two')).toBe(one);
  await writeFile(two!, 'edited');
  const again = await save('three');
  expect(await Promise.all([one, two, again].map(read))).toEqual(['one', 'edited', 'two']);
  expect(await readdir(folder)).toHaveLength(4);
});

test.skipIf(process.platform === 'win32')('the backup of a private file is private', async () => {
  await writeFile(path('a.txt'), 'secret', { mode: 0o600 });
  expect((await stat((await save('new'))!)).mode & 0o777).toBe(0o600);
});

test('files that belong together are kept together, and the target of a link is unchanged', async () => {
  await writeFile(path('target'), 'old');
  await symlink('target', path('a'));
  await writeFile(path('b'), 'new');
  const backup = (await save('new', ['a', 'b']))!;
  expect(await Promise.all([join(backup, 'a'), join(backup, 'b'), path('target')].map(read))).toEqual([
    'old',
    'new',
    'old',
  ]);
});

test('no file is replaced if a later one fails', async () => {
  await save('old', ['a', 'b']);
  async function* failing(): AsyncGenerator<Uint8Array> {
    yield Buffer.from('half');
    throw new Error('damaged');
  }
  await expect(
    saveFiles(
      [
        [path('a'), Buffer.from('new')],
        [path('b'), failing()],
      ],
      { field: '--out' },
    ),
  ).rejects.toThrow('damaged');
  expect(await readdir(folder)).toEqual(['a', 'b']);
  expect(await read(path('a'))).toBe('old');
});
