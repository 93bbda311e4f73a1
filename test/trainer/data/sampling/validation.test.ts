import { expect, test } from 'vitest';
import type { DataSpec } from '../../../../trainer/data/data-source.ts';
import type { Dataset, Split } from '../../../../trainer/data/dataset.ts';
import { loadDataset } from '../../../../trainer/data/load.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';
import { openTable, samplesOf } from '../tables/open-table.ts';

const lines = (count: number, lineOf: (row: number) => string) =>
  Array.from({ length: count }, (_, row) => `${lineOf(row)}\n`).join('');
/** The input x tells the rows apart. */
const table = (count: number, first = 0) => `x,label\n${lines(count, (row) => `${first + row}.5,c${row % 3}`)}`;
const rowsIn = (dataset: Dataset, split: Split) => new Set(samplesOf(dataset, split).map(String));
const load = (files: Record<string, string>, data: Partial<DataSpec>, seed = 1) =>
  loadDataset({ kind: 'table', path: '/data', train: null, test: null, validation: 'train', ...data }, seed, {
    disk: memoryDisk(files),
    cacheFolder: '',
  });

test('a tenth of the training samples moves to the validation split, and the rest of the data stays', async () => {
  const [all, split] = [await openTable(table(500)), await openTable(table(500), { validation: 'train' })];
  expect(all.validation).toBeUndefined();
  expect(split).toMatchObject({ train: { count: 360 }, validation: { count: 40 }, digest: all.digest });
  expect(rowsIn(split, split.train).union(rowsIn(split, split.validation!))).toEqual(rowsIn(all, all.train));
  expect(rowsIn(split, split.test)).toEqual(rowsIn(all, all.test));
});

test('half of the test set can be taken instead', async () => {
  const [all, split] = [await openTable(table(500)), await openTable(table(500), { validation: 'test' })];
  expect(split).toMatchObject({ train: { count: 400 }, test: { count: 50 }, validation: { count: 50 } });
  expect(rowsIn(split, split.test).union(rowsIn(split, split.validation!))).toEqual(rowsIn(all, all.test));
  expect(split.preparation).toEqual(all.preparation);
});

test('the seed of the data selects it', async () => {
  const held = async (runSeed: number, seed?: number) => {
    const dataset = await load({ 'train.csv': table(400), 'test.csv': table(30) }, { seed }, runSeed);
    return rowsIn(dataset, dataset.validation!);
  };
  expect(await held(2, 1)).toEqual(await held(1));
  expect(await held(2)).not.toEqual(await held(1));
});

test('every class keeps a training sample', async () => {
  const rare = `x,label\n${lines(400, (row) => `${row}.5,c${Math.min(row, 60)}`)}`;
  const { train, validation } = await load({ 'train.csv': rare, 'test.csv': table(30) }, {});
  expect(validation!.count).toBe(40);
  expect(new Set(train.labels).size).toBe(61);
});

test.each([
  ['held out', {}],
  ['a file', { 'test.csv': 'patient_id,x,label\n1,0.5,c0\n2,1.5,c1\n' }],
])('subjects stay whole if the test set is %s', async (_, more) => {
  const visits = `patient_id,x,label\n${lines(1000, (row) => `${1000 + (row % 100)},${row % 100}.5,c${row % 2}`)}`;
  const dataset = await load({ 'train.csv': visits, ...more }, {});
  const held = rowsIn(dataset, dataset.validation!);
  expect(dataset.validation!.count).toBe(10 * held.size);
  expect(held.isDisjointFrom(rowsIn(dataset, dataset.train))).toBe(true);
});

test('no training window of a text reaches into it, however far the window is moved', async () => {
  const text = Array.from({ length: 1000 }, (_, at) => String.fromCodePoint(0x4e00 + at)).join('');
  const files = { 'train.txt': text, 'valid.txt': text.slice(0, 50) };
  const { train, validation } = await load(files, { kind: 'text', context: 4 });
  const tokensIn = (split: Split, draws: readonly (number | undefined)[]) => {
    const tokens = new Set<number>();
    const window = new Float32Array(8);
    for (let index = 0; index < split.count; index++)
      for (const draw of draws) {
        split.read(index, window, 0, draw);
        split.readTargets!(index, window, 4, draw);
        for (const token of window) tokens.add(token);
      }
    return tokens;
  };
  expect(train.isText).toBe(true);
  expect(tokensIn(validation!, [undefined]).size).toBe(4 * 24 + 1);
  expect(tokensIn(validation!, [undefined]).isDisjointFrom(tokensIn(train, [0, 1, 2, 3]))).toBe(true);
});

test('each private site gives a tenth of its own rows, and the shared test set stays whole', async () => {
  const files = { 'a.csv': table(200), 'b.csv': table(300, 200), 'shared.csv': table(500) };
  const dataset = await load(files, {
    shards: 'own',
    paths: ['/data/a.csv', '/data/b.csv'],
    testPath: '/data/shared.csv',
  });
  expect(dataset).toMatchObject({ train: { count: 450 }, validation: { count: 50 }, test: { count: 500 } });
  expect(rowsIn(dataset, dataset.train).union(rowsIn(dataset, dataset.validation!)).size).toBe(500);
});
