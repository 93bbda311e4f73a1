import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { openFiles } from '../records/open-files.ts';

const random = seededRandom('codes');
const labels = Array.from({ length: 100 }, () => 'ab'[random.below(2)]);

function table(rows: number): string {
  const codes = Array.from({ length: rows }, () => random.below(labels.length));
  return `code,age,label\n${codes.map((code) => `${code},${random.below(80)},${labels[code]}\n`).join('')}`;
}

test('a site refuses codes that the shared file is too small to show, unless the column is declared', async () => {
  const files = { 'site/a.csv': table(1000), 'shared/test.csv': table(50) };
  const data = { kind: 'table', shards: 'own', path: '/data/site', testPath: '/data/shared/test.csv' } as const;
  await expect(openFiles(files, data)).rejects.toThrow(/"code": .*set it to "category"/);
  expect((await openFiles(files, { ...data, columns: { code: 'category' } })).warnings).toEqual([]);
});
