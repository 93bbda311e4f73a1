import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../src/support/random.ts';
import type { DataFields } from '../../../trainer/data/data-source.ts';
import { loadDataset } from '../../../trainer/data/load.ts';
import { calibrationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { network } from '../../../trainer/models/network.ts';
import { failureOf } from '../../support/failures.ts';
import { memoryDisk } from '../../support/memory-disk.ts';
import { npyBytes } from './arrays/npy-bytes.ts';
import { samplesOf } from './tables/open-table.ts';

/** Loads a peer's data set. The first file is private, and the second is shared by all peers. */
const open = (kind: string, files: Readonly<Record<string, string | Uint8Array>>, fields: Partial<DataFields> = {}) => {
  const [own, shared] = Object.keys(files).map((name) => `/data/${name}`);
  const data = { kind, path: own!, train: null, test: null, shards: 'own' as const, testPath: shared, ...fields };
  return loadDataset(data, 1, { disk: memoryDisk(files), cacheFolder: '' });
};

describe('a private table', () => {
  const shared = 'age,blood,sick\n20,A,yes\n40,B,no\n30,A,no\n50,B,yes\n';

  test('is preprocessed like the shared table', async () => {
    // The columns are in another order, one blood type is absent, and all patients are old.
    const dataset = await open('table', { 'own.csv': 'sick,age,blood\nno,90,B\nyes,70,B\n', 'shared.csv': shared });
    expect(dataset).toMatchObject({ task: 'classification', sampleShape: [3], outputShape: [2] });
    expect(dataset.preparation?.outputs).toEqual(['no', 'yes']);
    expect(samplesOf(dataset, dataset.train)).toEqual([
      [4.919, 0, 1, 0],
      [3.13, 0, 1, 1],
    ]);
    // All rows of both are used: nothing is held out.
    expect(samplesOf(dataset, dataset.test)).toEqual([
      [-1.342, 1, 0, 1],
      [0.447, 0, 1, 0],
      [-0.447, 1, 0, 0],
      [1.342, 0, 1, 1],
    ]);
  });

  test('supplies the samples for batch norm statistics', async () => {
    const dataset = await open('table', { 'own.csv': 'age,blood,sick\n35,B,no\n35,A,yes\n', 'shared.csv': shared });
    expect([...calibrationSamples(dataset, seededRandom(1)).inputs]).toEqual([0, 0, 1, 0, 1, 0]);
  });

  test('has its regression target scaled like the shared one', async () => {
    const files = { 'own.csv': 'x,price\n1,300\n2,100\n', 'shared.csv': 'x,price\n1,100.5\n3,200.5\n2,150.5\n' };
    const dataset = await open('table', files, { task: 'regression' });
    expect(samplesOf(dataset, dataset.train).map((row) => row.at(-1))).toEqual([3.662, -1.237]);
  });

  test.each([
    [
      'a class that the others do not know',
      'age,blood,sick\n1,A,perhaps\n',
      "has the class perhaps, which is not one of the run's classes (no, yes)",
    ],
    ['no column of theirs', 'age,sick\n1,no\n', 'the column blood is missing (found age, sick)'],
    ['texts for numbers', 'age,blood,sick\nold,A,no\n', 'old'],
    [
      'values that would be clipped',
      'age,blood,sick\n300,A,no\n400,A,no\n500,B,no\n',
      '"age": 3 of 3 values would be clipped',
    ],
    ['unknown categories', 'age,blood,sick\n30,A,no\n30,AB,no\n', '"blood": 1 of 2 values would be ignored'],
  ])('is refused with %s', async (_, own, problem) => {
    await expect(open('table', { 'own.csv': own, 'shared.csv': shared })).rejects.toThrow(problem);
  });

  test('is refused if a column varies only there, unless it is dropped', async () => {
    const files = {
      'own.csv': 'age,dose,sick\n20,1,no\n30,2,yes\n',
      'shared.csv': 'age,dose,sick\n25,1,no\n45,1,yes\n',
    };
    await expect(open('table', files)).rejects.toThrow('"dose" varies in /data/own.csv');
    expect((await open('table', files, { columns: { dose: 'drop' } })).sampleShape).toEqual([1]);
  });

  test('is refused under a manifest too, but not by a peer that resumes', async () => {
    const files = { 'own.csv': 'age,blood,sick\n30,AB,no\n', 'shared.csv': shared };
    const topology = network([3], ({ Dense }, x) => Dense(x, { units: 2 }));
    await expect(open('table', files, { planned: { topology } })).rejects.toThrow('unknown categories');
    expect((await open('table', files, { planned: { topology, dataDigest: 'stored' } })).train.count).toBe(1);
  });

  test('requires a shared table', async () => {
    const failure = await failureOf(open('table', { 'own.csv': shared }, { testPath: undefined }), 'CONFIG_INVALID');
    expect(failure.message).toContain('data.testPath: this field is required for private table data');
  });
});

describe('private arrays', () => {
  const pair = (x: readonly number[], y: readonly number[]) => {
    const samples = npyBytes('<f8', [y.length, 2], Float64Array.from(x));
    return { samples, targets: npyBytes('<i4', [y.length], Int32Array.from(y)) };
  };

  test('use the scaling and the class indices of the shared arrays', async () => {
    const own = pair([50, 50, 70, 50], [7, 7]);
    const shared = pair([10, 0, 30, 100, 20, 50], [3, 5, 7]);
    const disk = folders({ own, shared });
    const data = { kind: 'arrays', path: '/own', train: null, test: null, shards: 'own' as const, testPath: '/shared' };
    const dataset = await loadDataset(data, 1, { disk, cacheFolder: '' });
    expect(dataset).toMatchObject({ task: 'classification', sampleShape: [2], outputShape: [3] });
    expect(samplesOf(dataset, dataset.train)).toEqual([
      [3.674, 0, 2],
      [6.124, 0, 2],
    ]);
    expect(dataset.test.count).toBe(3);
    const strange = folders({ own: pair([1, 2], [4]), shared });
    await expect(loadDataset(data, 1, { disk: strange, cacheFolder: '' })).rejects.toThrow('the class 4');
    const wide = folders({ own: { ...own, samples: npyBytes('<f8', [2, 3], new Float64Array(6)) }, shared });
    await expect(loadDataset(data, 1, { disk: wide, cacheFolder: '' })).rejects.toThrow('samples');
  });
});

/** A disk with folders that have the samples and targets of one data set each. */
function folders(sets: Readonly<Record<string, { readonly samples: Uint8Array; readonly targets: Uint8Array }>>) {
  const files = Object.fromEntries(
    Object.entries(sets).flatMap(([name, { samples, targets }]) => [
      [`/${name}/x.npy`, samples],
      [`/${name}/y.npy`, targets],
    ]),
  );
  return {
    ...memoryDisk(files),
    list: async (folder: string) =>
      Object.keys(files)
        .filter((path) => path.startsWith(`${folder}/`))
        .map((path) => ({ name: path.slice(folder.length + 1), kind: 'file' as const })),
  };
}
