import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { type Dataset, type Split, sampleSize } from '../../../../trainer/data/dataset.ts';
import { loadDataset } from '../../../../trainer/data/load.ts';
import { openFile } from '../../../../trainer/data/tables/open-rows.ts';
import { readColumns } from '../../../../trainer/data/tables/read-columns.ts';
import {
  MAX_HASHED_INPUTS,
  type TablePreparation,
  tablePreparationSchema,
} from '../../../../trainer/data/tables/table-preparation.ts';
import { inputsOf, rowWriter } from '../../../../trainer/data/tables/table-samples.ts';
import { valueWarnings } from '../../../../trainer/data/tables/value-warnings.ts';
import { failureOf } from '../../../support/failures.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';
import { openTable } from './open-table.ts';

type Spelling = (shop: number) => string | number;

/** A table whose label follows from the shop alone. */
function shops(count: number, rows: number, name = 'shop', spell: Spelling = (shop) => `s${shop}`, seed = 1): string {
  const draws = seededRandom('labels');
  const labels = Array.from({ length: count }, () => 'yn'[draws.below(2)]);
  const random = seededRandom(seed);
  const lines = Array.from({ length: rows }, () => {
    const shop = random.below(count);
    return `${spell(shop)},${random.below(1000) / 1000},${labels[shop]}\n`;
  });
  return `${name},noise,label\n${lines.join('')}`;
}

const inputOf = (dataset: Dataset) => dataset.preparation!.input as TablePreparation;

/** The accuracy of a linear model that counts the labels of each input that is 1. */
function countingAccuracy(dataset: Dataset): number {
  const sample = new Float32Array(sampleSize(dataset));
  const onesOf = (split: Split, index: number) => {
    split.read(index, sample, 0);
    const ones: number[] = [];
    for (let at = sample.indexOf(1); at >= 0; at = sample.indexOf(1, at + 1)) ones.push(at);
    return ones;
  };
  const { train, test } = dataset;
  const votes = new Int32Array(sample.length);
  for (const [index, label] of train.labels!.entries())
    for (const at of onesOf(train, index)) votes[at]! += 2 * label - 1;
  const predict = (index: number) => Number(onesOf(test, index).reduce((sum, at) => sum + votes[at]!, 0) > 0);
  return test.labels!.filter((label, index) => predict(index) === label).length / test.count;
}

async function encode(input: TablePreparation, text: string) {
  const table = await readColumns('new.csv', await openFile(memoryDisk({ 'new.csv': text }), '/data/new.csv'));
  const write = rowWriter(table, input);
  const ones = Array.from(table.rows, (row) => {
    const sample = new Float32Array(inputsOf(input));
    write(row, sample, 0);
    return sample.indexOf(1);
  });
  return { ones, warnings: valueWarnings(table, input, table.rows) };
}

describe('a column that determines the label', () => {
  test.each<[string, number, string, Spelling]>([
    ['names', 257, 'shop', (shop) => `s${shop}`],
    ['names', 5000, 'shop', (shop) => `s${shop}`],
    ['integers', 5000, 'shop', (shop) => shop],
    ['keys', 300, 'shop_id', (shop) => 1000 + 7 * shop],
    ['postal codes', 300, 'zip', (shop) => String(31 * shop).padStart(5, '0')],
    ['phrases', 300, 'shop', (shop) => `the corner shop ${shop}`],
    ['long names', 30, 'shop', (shop) => `${'s'.repeat(1000)}${shop}`],
  ])('is used if it holds %s of %i categories', async (_, count, name, spell) => {
    const dataset = await openTable(shops(count, 6 * count, name, spell));
    expect(countingAccuracy(dataset)).toBeGreaterThan(0.95);
    expect(dataset.losses).toEqual([]);
    expect(tablePreparationSchema.parse(inputOf(dataset))).toEqual(inputOf(dataset));
  });

  test('is hashed into a bounded number of inputs if it has more categories', async () => {
    const dataset = await openTable(shops(25_000, 60_000));
    expect(dataset.sampleShape).toEqual([MAX_HASHED_INPUTS + 1]);
    expect(dataset.losses).toEqual([]);
  });

  test('is dropped if it identifies patients', async () => {
    const { sampleShape, subjectColumn } = await openTable(shops(300, 1200, 'patient_id'));
    expect(sampleShape).toEqual([1]);
    expect(subjectColumn).toBe('patient_id');
  });
});

test('integers that are a quantity stay one input', async () => {
  const random = seededRandom(1);
  const ages = Array.from({ length: 3000 }, () => random.below(80));
  const lines = ages.map((age) => `${age},${age + 10 * random.normal() > 40}\n`);
  expect((await openTable(`age,label\n${lines.join('')}`)).sampleShape).toEqual([1]);
});

test('a column that is declared a category may have any number of values', async () => {
  const dataset = await openTable(shops(20, 1000), { columns: { noise: 'category' } });
  expect(sampleSize(dataset)).toBeGreaterThan(500);
});

test.each<[string, Spelling, string]>([
  ['names', (shop) => `s${shop}`, ' S7'],
  ['integers', (shop) => shop, '7.0'],
])('a short file with %s is encoded like the long one, however they are spelled', async (_, spell, other) => {
  const long = shops(5000, 15_000, 'shop', spell);
  const input = inputOf(await openTable(long, { columns: { shop: 'category' } }));
  const lines = long.split('\n');
  const short = await encode(input, [lines[0], ...lines.slice(-21)].join('\n'));
  const all = await encode(input, long);
  expect(short.ones).toEqual(all.ones.slice(-20));

  const { ones, warnings } = await encode(input, `shop,noise\n${spell(7)},0\n${other},0\n${spell(5001)},0\n`);
  expect(ones).toEqual([all.ones[lines.findIndex((line) => line.startsWith(`${spell(7)},`)) - 1], ones[0], -1]);
  expect(ones[0]).not.toBe(-1);
  expect(warnings).toContainEqual(expect.stringMatching(/"shop": 1 of 3 .* known categories/));
});

describe('private sites', () => {
  const open = (sharedRows: number) => {
    const disk = memoryDisk({
      'own.csv': shops(400, 4000),
      'common.csv': shops(400, sharedRows, 'shop', undefined, 2),
    });
    const paths = { path: '/data/own.csv', testPath: '/data/common.csv' };
    const data = { kind: 'table', train: null, test: null, shards: 'own', ...paths } as const;
    return loadDataset(data, 1, { disk, cacheFolder: '' });
  };

  test('have inputs for the categories that the shared file lacks', async () => {
    const dataset = await open(300);
    const sample = new Float32Array(sampleSize(dataset));
    const codes = Array.from({ length: dataset.train.count }, (_, index) => {
      dataset.train.read(index, sample, 0);
      return Buffer.from(sample.buffer).toString('latin1', 0, sample.byteLength - 4);
    });
    expect(new Set(codes).size).toBe(400);
  });

  test('refuse a shared file in which their categories look like IDs', async () => {
    expect((await failureOf(open(40), 'CONFIG_INVALID')).message).toMatch(/"shop" has categories in .*own.csv/);
  });
});
