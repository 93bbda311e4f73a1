import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { withChosenData } from '../../../trainer/run/local-data.ts';

const folder = await mkdtemp(join(tmpdir(), 'murmur-local-data-'));
const data = join(folder, 'data');
await mkdir(data);
for (const file of ['secret.json', 'data/tokenizer.json', 'data/train.txt']) await writeFile(join(folder, file), '{}');
await symlink(join(folder, 'secret.json'), join(data, 'link.json'));
afterAll(() => rm(folder, { recursive: true }));

const fetched = (kind: string, fields = {}) => ({
  kind,
  path: null,
  train: null,
  test: null,
  labelsPerPeer: null,
  ...fields,
});

test("a fetched manifest's paths are replaced with the user's", async () => {
  const table = fetched('table', { path: '/etc/passwd', testPath: '/etc/shadow' });
  expect(await withChosenData(table, { data, testData: folder })).toMatchObject({ path: data, testPath: folder });
  await expect(withChosenData(table, { download: true })).rejects.toThrow(/^--data/);
  await expect(withChosenData(table, { data })).rejects.toThrow(/^--test-data/);
  expect(await withChosenData(fetched('digits', { path: '/etc' }), {})).toMatchObject({ path: null });
});

test('a data set is downloaded only if the user allows it', async () => {
  await expect(withChosenData(fetched('mnist'), {})).rejects.toThrow(/--download/);
  expect(await withChosenData(fetched('mnist'), { download: true })).toMatchObject({ path: null });
});

test.each([data, join(data, 'train.txt')])('a tokenizer must be in the folder of the data: %#', async (path) => {
  const withTokens = (tokens: string) => withChosenData(fetched('text', { path: '-', tokens }), { data: path });
  expect(await withTokens('tokenizer.json')).toMatchObject({ tokens: 'tokenizer.json' });
  for (const outside of [join(folder, 'secret.json'), '../secret.json', 'secret.json', 'link.json', '/dev/zero']) {
    await expect(withTokens(outside)).rejects.toThrow(/not in the folder of your data/);
  }
});
