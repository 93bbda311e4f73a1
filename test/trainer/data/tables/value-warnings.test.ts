import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import type { Dataset } from '../../../../trainer/data/dataset.ts';
import { loadDataset } from '../../../../trainer/data/load.ts';
import { openFile } from '../../../../trainer/data/tables/open-rows.ts';
import { readColumns } from '../../../../trainer/data/tables/read-columns.ts';
import type { TablePreparation } from '../../../../trainer/data/tables/table-preparation.ts';
import { inputsOf, rowWriter } from '../../../../trainer/data/tables/table-samples.ts';
import { valueWarnings } from '../../../../trainer/data/tables/value-warnings.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';
import { openTable, samplesOf } from './open-table.ts';

type Row = Record<'weight' | 'income' | 'discount' | 'joined' | 'smoker' | 'cost', string | number>;
type Change = (row: Row, index: number) => Partial<Row>;

function patients(seed: number, count: number, change: Change = () => ({})): string {
  const random = seededRandom(seed);
  const uniform = () => (1 + random.below(1_000_000)) / 1_000_001;
  const normal = () => Math.sqrt(-2 * Math.log(uniform())) * Math.cos(2 * Math.PI * uniform());
  const lines = Array.from({ length: count }, (_, index) => {
    const row: Row = {
      weight: (75 + 15 * normal()).toFixed(4),
      income: Math.round(30_000 * Math.exp(0.4 * normal())),
      discount: `${(40 * uniform()).toFixed(1)}%`,
      joined: new Date(Date.UTC(1940, 0, 1 + random.below(30_000))).toISOString().slice(0, 10),
      smoker: uniform() < 0.4 ? 'yes' : 'no',
      cost: (500 + 100 * normal()).toFixed(2),
    };
    return Object.values({ ...row, ...change(row, index) }).join(',');
  });
  return `weight,income,discount,joined,smoker,cost\n${lines.join('\n')}\n`;
}

const common = patients(1, 400);
const at =
  (line: number, cells: Partial<Row>): Change =>
  (_, index) =>
    index === line - 2 ? cells : {};
const greatest = (dataset: Dataset) => Math.max(...samplesOf(dataset, dataset.train).flat().map(Math.abs));

function openPrivate(own: string, shared = common): Promise<Dataset> {
  const disk = memoryDisk({ 'own.csv': own, 'common.csv': shared });
  const paths = { path: '/data/own.csv', testPath: '/data/common.csv' };
  return loadDataset({ kind: 'table', train: null, test: null, shards: 'own', ...paths }, 1, { disk, cacheFolder: '' });
}

async function infer(input: TablePreparation, text: string) {
  const rows = await openFile(memoryDisk({ 'new.csv': text }), '/data/new.csv');
  const table = await readColumns('new.csv', rows);
  const first = new Float32Array(inputsOf(input));
  rowWriter(table, input)(0, first, 0);
  return { first, warnings: valueWarnings(table, input, table.rows) };
}

const input = (await openTable(common)).preparation!.input as TablePreparation;

describe.each<[string, (text: string) => Promise<readonly string[] | undefined>]>([
  ['a test file', async (text) => (await openTable({ 'train.csv': common, 'test.csv': text })).warnings],
  ['inference', async (text) => (await infer(input, text)).warnings],
])('%s', (_, warningsOf) => {
  test('gives no warning for rows of the same distribution', async () => {
    for (let seed = 2; seed < 8; seed++) expect(await warningsOf(patients(seed, 3 * seed * seed))).toEqual([]);
  });

  test.each<[string, Change, RegExp]>([
    ['one extreme cell', at(9, { weight: 9999 }), /"weight": 1 of 100 values is more than .* "9999" at line 9/],
    ['a cell beyond float32', at(9, { weight: '1e300' }), /"weight": 1 of 100 values .* "1e300" at line 9/],
    [
      'pounds',
      ({ weight }) => ({ weight: (2.2 * Number(weight)).toFixed(1) }),
      /"weight": \d\d of 100 .*check the unit/,
    ],
    [
      'thousands',
      ({ income }) => ({ income: (Number(income) / 1000).toFixed(1) }),
      /"income": 100 of 100 .* times smaller/,
    ],
    [
      'percentages without the sign',
      ({ discount }) => ({ discount: String(discount).slice(0, -1) }),
      /"discount": \d+ of 100 .*% sign/,
    ],
    [
      'date serials',
      (_, index) => ({ joined: 15_000 + 10 * index }),
      /"joined": 100 of 100 values are not written as a date/,
    ],
    [
      'Y and N',
      ({ smoker }) => ({ smoker: smoker === 'yes' ? 'Y' : 'N' }),
      /"smoker": 100 of 100 .*not among the known categories.*"Y"/,
    ],
    [
      'an unparsable number',
      at(5, { income: '12k' }),
      /"income": 1 of 100 values is missing or not a number, such as "12k" at line 5/,
    ],
    ['a placeholder', at(5, { income: 'unknown' }), /"income": 1 of 100 .* "unknown" at line 5/],
  ])('warns of %s', async (_, change, warning) => {
    expect(await warningsOf(patients(2, 100, change))).toEqual([expect.stringMatching(warning)]);
  });

  test('accepts fractions for percentages, and categories in another case', async () => {
    const change: Change = ({ discount, smoker }) => ({
      discount: (Number.parseFloat(String(discount)) / 100).toFixed(4),
      smoker: String(smoker).toUpperCase(),
    });
    expect(await warningsOf(patients(2, 100, change))).toEqual([]);
  });
});

test('a private table of the same distribution is neither refused nor warned about', async () => {
  for (let seed = 2; seed < 8; seed++)
    expect((await openPrivate(patients(seed, 3 * seed * seed))).warnings).toEqual([]);
});

test('a private column in thousands is refused, unless it is constant or the shared file has such values', async () => {
  const thousands: Change = ({ income }) => ({ income: Number(income) / 1000 });
  const own = patients(2, 100, thousands);
  await expect(openPrivate(own)).rejects.toThrow(/"income": its values are over 100 times smaller/);
  const mixed = patients(1, 400, (row, index) => (index % 10 === 0 ? thousands(row, index) : {}));
  await expect(openPrivate(own, mixed)).resolves.toBeDefined();
  await expect(openPrivate(patients(2, 100, () => ({ income: 0 })))).resolves.toBeDefined();
});

describe('extreme values', () => {
  test.each(['weight', 'cost'])('in %s of a private table are clipped and located', async (column) => {
    const dataset = await openPrivate(patients(2, 6000, at(5500, { [column]: 99_999_999 })));
    expect(greatest(dataset)).toBe(10);
    expect(dataset.warnings).toContainEqual(
      expect.stringMatching(
        new RegExp(`^/data/own.csv: column "${column}": .* "99999999" at line 5500.*clipped to 10`),
      ),
    );
  });

  test.each(['99999', '-1e200'])('such as %s do not change the scale of the other rows', async (value) => {
    const files = { 'train.csv': patients(1, 400, at(9, { weight: value, cost: value })), 'test.csv': common };
    const dataset = await openTable(files);
    const near = (number: number) => expect.toSatisfy((found: number) => Math.abs(found / number - 1) < 0.1);
    expect(dataset.preparation).toMatchObject({
      input: { columns: [{ mean: near(75), deviation: near(15) }, {}, {}, {}, {}] },
      scale: [{ mean: near(500), deviation: near(100) }],
    });
    expect(greatest(dataset)).toBe(10);
    expect(dataset.warnings).toEqual([
      expect.stringMatching(/"cost".*line 9/),
      expect.stringMatching(/"weight".*line 9/),
    ]);
  });

  test('that belong to a sparse column are neither clipped nor reported', async () => {
    const text = patients(1, 1000, (_, index) => ({ income: index % 400 === 0 ? 5000 : 0 }));
    const dataset = await openTable({ 'train.csv': text, 'test.csv': text });
    expect(greatest(dataset)).toBeCloseTo(Math.sqrt(997 / 3), 2);
    expect(dataset.warnings).toEqual([]);
  });

  test('are clipped in inference as in training, unless the model does not record its range', async () => {
    const text = patients(2, 10, at(2, { weight: 9999 }));
    expect((await infer(input, text)).first[0]).toBe(10);
    const weight = { kind: 'number', name: 'weight', mean: 75, deviation: 15, missing: false } as const;
    const unclipped = await infer({ ...input, columns: [weight] }, text);
    expect(unclipped.first[0]).toBeCloseTo((9999 - 75) / 15, 3);
    expect(unclipped.warnings).toEqual([expect.stringContaining('"weight": 1 of 10 values')]);
  });
});

test('a training column with and without the % sign gives a warning', async () => {
  const text = patients(1, 200, (_, index) => (index % 4 === 0 ? { discount: 4.5 } : {}));
  expect((await openTable(text)).warnings).toEqual([
    expect.stringMatching(/"discount": 50 of 200 .*without the % sign/),
  ]);
});
