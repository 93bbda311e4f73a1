import { describe, expect, test } from 'vitest';
import { describeLoss } from '../../../../trainer/data/data-loss.ts';
import { failureOf } from '../../../support/failures.ts';
import { jsonLines, openFiles } from '../records/open-files.ts';
import { workbookBytes } from '../records/workbook-bytes.ts';
import { openTable, samplesOf } from './open-table.ts';

function csv(rows: number, targetOf: (row: number) => string | number): string {
  return 'x,label\n'.concat(...Array.from({ length: rows }, (_, row) => `${row + 0.5},${targetOf(row)}\n`));
}
const twoClasses = (row: number) => 'yn'[row % 2]!;
const refusal = async (opening: Promise<unknown>) => (await failureOf(opening, 'DATA_MISSING')).message;
const countsOf = (labels: Int32Array) => [0, 1, 2, 3].map((label) => labels.filter((each) => each === label).length);

describe('rows without a target', () => {
  test('are skipped with a record, up to 1 %', async () => {
    const dataset = await openTable(`${csv(198, twoClasses)}1,\n2,?\n`);
    expect(dataset.digest).toBe((await openTable(csv(198, twoClasses))).digest);
    expect(dataset.losses!.map(describeLoss)).toEqual([
      '2 of 200 rows without a value for the target label (/data/some.csv, line 200)',
    ]);
  });

  test.each([{}, { train: 20, test: 5 }])('are refused beyond that, with the limits %j', async (limits) => {
    expect(await refusal(openTable(`${csv(197, twoClasses)}1,\n2,?\n3,NA\n`, limits))).toMatch(
      /1.50 % .*3 of 200 rows .*some.csv, line 199/,
    );
  });

  test('are refused in a test file', async () => {
    const files = { 'train.csv': csv(500, twoClasses), 'test.csv': `${csv(20, twoClasses)}1,\n` };
    expect(await refusal(openTable(files))).toMatch(/1 of 21 rows .*test.csv, line 22/);
  });

  test('are refused if an export has renamed the target', async () => {
    const records = Array.from({ length: 100 }, (_, x) => ({ x: x / 7, [x < 10 ? 'label' : 'Label']: twoClasses(x) }));
    expect(await refusal(openFiles({ 'renamed.jsonl': jsonLines(records) }))).toMatch(/10 of 100 rows .*renamed.jsonl/);
  });

  test('are refused if they are a whole shard, however small', async () => {
    const files = { 'train-00000-of-00002.csv': csv(500, twoClasses), 'train-00001-of-00002.csv': csv(2, () => '') };
    expect(await refusal(openTable(files))).toContain('train-00001-of-00002.csv is a shard without any value');
  });

  test('include those whose numeric target is a word', async () => {
    const withWords = (count: number) => openTable(csv(200, (row) => (row < count ? 'unknown' : row / 7)));
    expect((await withWords(2)).losses).toMatchObject([{ count: 2, total: 200 }]);
    expect(await refusal(withWords(3))).toMatch(/3 of 200 rows whose target label is not a number/);
  });

  test('do not include a class named None, even if its inputs are missing', async () => {
    const dataset = await openTable(`${csv(99, (row) => ['None', 'Mild', 'Severe'][row % 3]!)},None\n`);
    expect(dataset.preparation!.outputs).toEqual(['Mild', 'None', 'Severe']);
    expect(dataset.train.count + dataset.test.count).toBe(100);
  });
});

describe('data.train and data.test', () => {
  const sorted = csv(2000, (row) => 'abcd'[Math.floor(row / 500)]!);

  test.each([
    ['one file', sorted],
    ['two files', { 'train.csv': sorted, 'test.csv': sorted }],
  ])('sample %s evenly', async (_, files) => {
    const { train, test } = await openTable(files, { train: 100, test: 20 });
    expect(countsOf(train.labels!)).toEqual([25, 25, 25, 25]);
    expect(countsOf(test.labels!)).toEqual([5, 5, 5, 5]);
  });

  test('hold out the same rows as without a limit', async () => {
    const numbered = csv(100, (row) => row / 4);
    const rowsOf = async (limits: object, part: 'train' | 'test') => {
      const dataset = await openTable(numbered, limits);
      const [{ mean, deviation }] = dataset.preparation!.scale as [{ mean: number; deviation: number }];
      return samplesOf(dataset, dataset[part]).map(([, target]) => Math.round(4 * (target! * deviation + mean)));
    };
    for (const part of ['train', 'test'] as const) {
      expect(await rowsOf({}, part)).toEqual(expect.arrayContaining(await rowsOf({ train: 30, test: 9 }, part)));
    }
  });

  test('do not change the digest of the held-out rows', async () => {
    const digestOf = async (test: number | null) => (await openTable(sorted, { test })).preparation!.holdout!.digest;
    expect(await digestOf(20)).toBe(await digestOf(null));
  });

  test.each([
    ['fox', twoClasses],
    ['7', (row: number) => row % 2],
  ])('are refused if the sample lacks the class %s', async (rare, usual) => {
    const text = csv(2000, (row) => (row === 777 || row === 778 ? rare : usual(row)));
    const { message } = await failureOf(openTable(text, { train: 20, test: 5 }), 'CONFIG_INVALID');
    expect(message).toContain(`data.train: a sample of 20 rows from /data/some.csv would lose the class "${rare}"`);
  });
});

test('a JSON field that only late records have is an input, and not the default target', async () => {
  const records = Array.from({ length: 60 }, (_, row) => ({
    x: row / 7,
    parts: ['.'.repeat(100_000)],
    kind: twoClasses(row),
    ...(row >= 50 && { late: row / 3 }),
  }));
  const { columns, losses } = await openFiles({ 't.jsonl': jsonLines(records) }, { kind: 'table' });
  expect(columns!.map(({ name, role }) => `${name} ${role}`)).toEqual(['x input', 'late input', 'kind target']);
  expect(losses!.map(describeLoss)).toEqual([
    '1 of 4 columns named "parts", which holds lists or nested records (/data/t.jsonl)',
  ]);
});

test('a workbook whose table continues in another sheet is refused, unless a sheet is named for its split', async () => {
  const sheet = (rows: number) => [
    ['x', 'label'],
    ...Array.from({ length: rows }, (_, row) => [row / 8, twoClasses(row)]),
  ];
  const open = (first: string, second: string) =>
    openFiles({ 't.xlsx': workbookBytes({ [first]: sheet(30), [second]: sheet(20) }) });
  expect(await refusal(open('May', 'June'))).toMatch(/20 of 50 rows in other sheets .*"June" \(\/data\/t.xlsx\)/);
  expect((await open('train', 'June')).losses).toEqual([]);
  expect((await open('May', 'test')).losses).toEqual([]);
});
