import { expect, test } from 'vitest';
import { openFiles } from '../records/open-files.ts';

function filesWith(sizeOf: (row: number) => number | string, colors: readonly string[]) {
  const rows = Array.from(
    { length: 200 },
    (_, row) => `${sizeOf(row)},${colors[row % colors.length]},${'abc'[row % 3]}\n`,
  );
  return { 'a.csv': `size,color,label\n${rows.join('')}` };
}

const meters = (row: number) => (row % 17) / 7;
const saved = await openFiles(filesWith(meters, ['red', 'blue']));
const reference = { ...saved, preparation: saved.preparation!, field: 'start' as const };

test.each([
  ['clipped', filesWith((row) => 1000 * meters(row), ['red', 'blue'])],
  ['ignored as unknown categories', filesWith(meters, ['red', 'green'])],
])('values that the model in start would have %s are refused, unless the run resumes', async (fate, files) => {
  await expect(openFiles(files, { reference })).rejects.toThrow(new RegExp(`${fate}.*remove start`, 's'));
  const { digest } = await openFiles(files, { reference: { ...reference, isEvaluated: true } });
  await openFiles(files, { reference, planned: { topology: null, dataDigest: digest! } });
});

test('rare new categories and empty cells are accepted', async () => {
  const rare = Array.from({ length: 50 }, (_, at) => (at < 10 ? `shade ${at}` : 'red'));
  await openFiles(filesWith(meters, rare), { reference });
  await openFiles(
    filesWith((row) => (row % 2 ? '' : meters(row)), ['red', '']),
    { reference },
  );
});
