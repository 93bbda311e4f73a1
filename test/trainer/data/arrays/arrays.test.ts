import { describe, expect, it } from 'vitest';
import { arrayRole } from '../../../../trainer/data/arrays/array-names.ts';
import type { DataSpec } from '../../../../trainer/data/data-source.ts';
import { loadDataset } from '../../../../trainer/data/load.ts';
import { failureOf } from '../../../support/failures.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';
import { samplesOf } from '../tables/open-table.ts';
import { npyBytes } from './npy-bytes.ts';
import { npzBytes } from './npz-bytes.ts';

const open = (files: Record<string, Uint8Array>, fields: Partial<DataSpec> = {}) =>
  loadDataset({ kind: 'arrays', path: '/data', train: null, test: null, ...fields }, 1, {
    disk: memoryDisk(files),
    cacheFolder: '',
  });
const COUNT = 10;
const labels = Uint8Array.from({ length: COUNT }, (_, at) => at % 3);
const y = npyBytes('|u1', [COUNT], labels);

it.each(['samples.npz', 'a\nb.npz'])('the named file %j is read, not another one next to it', async (name) => {
  const archive = (width: number) =>
    npzBytes({
      x: npyBytes(
        '<f4',
        [COUNT, width],
        Float32Array.from({ length: COUNT * width }, (_, at) => Math.sin(at)),
      ),
      y,
    });
  const dataset = await open({ 'data.npz': archive(2), [name]: archive(3) }, { path: `/data/${name}` });
  expect(dataset.sampleShape).toEqual([3]);
});

describe('arrays of images', () => {
  const pixels = Uint8Array.from({ length: COUNT * 2 * 3 }, (_, at) => (at * 41) % 256);
  const images = (type: string, shape: readonly number[], elements: ArrayBufferView = pixels) => ({
    'x_train.npy': npyBytes(type, shape, elements),
    'y_train.npy': y,
    'x_test.npy': npyBytes(type, shape, elements),
    'y_test.npy': y,
  });

  it('are normalized like other images, whatever their dtype', async () => {
    const bytes = await open(images('|u1', [COUNT, 2, 3]));
    expect(bytes).toMatchObject({ name: 'arrays', task: 'classification', sampleShape: [2, 3], outputShape: [3] });
    expect(samplesOf(bytes, bytes.train)[0]).toEqual(
      [...pixels.slice(0, 6)].map((byte) => Math.round((byte / 255) * 1000) / 1000).concat(0),
    );
    const floats = await open(images('<f4', [COUNT, 2, 3, 1], Float32Array.from(pixels)));
    expect(floats.digest).toBe(bytes.digest);
  });

  it('may be channels-first', async () => {
    const shape = [COUNT / 5, 2, 5, 3];
    const planar = new Uint8Array(pixels.length);
    for (let at = 0; at < pixels.length; at++)
      planar[Math.floor(at / 30) * 30 + (at % 3) * 10 + Math.floor((at % 30) / 3)] = pixels[at]!;
    const two = { 'y_train.npy': npyBytes('|u1', [2], labels), 'y_test.npy': npyBytes('|u1', [2], labels) };
    const first = await open({ ...images('|u1', shape), ...two });
    const second = await open({ ...images('|u1', [2, 3, 2, 5], planar), ...two });
    expect(first.sampleShape).toEqual([2, 5, 3]);
    expect(second.digest).toBe(first.digest);
  });
});

describe('arrays of numbers', () => {
  const x = npyBytes(
    '<f8',
    [COUNT, 2],
    Float64Array.from({ length: COUNT * 2 }, (_, at) => at * 10),
  );

  it('are standardized per column, and some rows are held out', async () => {
    const dataset = await open({ 'x.npy': x, 'y.npy': y });
    expect([dataset.train.count, dataset.test.count]).toEqual([8, 2]);
    const train = samplesOf(dataset, dataset.train);
    for (const column of [0, 1]) expect(train.reduce((sum, row) => sum + row[column]!, 0)).toBeCloseTo(0, 1);
    expect(dataset.preparation?.input).toMatchObject({ kind: 'numbers', shape: [2] });
  });

  it.each<[string, Uint8Array, object]>([
    [
      'a row with a single 1',
      npyBytes(
        '|u1',
        [COUNT, 3],
        Uint8Array.from({ length: COUNT * 3 }, (_, at) => Number(at % 3 === labels[Math.floor(at / 3)])),
      ),
      { task: 'classification', outputShape: [3] },
    ],
    [
      'texts',
      npyBytes(
        '|S1',
        [COUNT],
        Uint8Array.from(labels, (label) => 97 + label),
      ),
      { task: 'classification', outputShape: [3] },
    ],
    [
      'labels',
      npyBytes('|b1', [COUNT, 3], new Uint8Array(COUNT * 3).fill(1)),
      { task: 'labels', targetSize: 3, outputShape: [3] },
    ],
    [
      'numbers',
      npyBytes(
        '<f4',
        [COUNT, 2],
        Float32Array.from({ length: COUNT * 2 }, (_, at) => at / 3),
      ),
      { task: 'regression', targetSize: 2, outputShape: [2] },
    ],
  ])('have targets of %s', async (_, targets, expected) => {
    const dataset = await open({ 'x.npy': x, 'y.npy': targets });
    expect(dataset).toMatchObject(expected);
    for (const sample of samplesOf(dataset, dataset.train)) for (const value of sample) expect(value).not.toBeNaN();
  });

  it('are refused if the counts differ or the names do not identify them', async () => {
    const few = open({ 'x.npy': x, 'y.npy': npyBytes('|u1', [3], labels) });
    expect((await failureOf(few, 'DATA_CORRUPT')).failure).toMatchObject({
      problem: expect.stringContaining('10 samples'),
    });
    await failureOf(open({ 'x.npy': x }), 'DATA_CORRUPT');
  });
});

it.each([
  ['x_train', 'samples', 'train'],
  ['Xtrain', 'samples', 'train'],
  ['ytest', 'targets', 'test'],
  ['train_images', 'samples', 'train'],
  ['mnist-test-labels', 'targets', 'test'],
  ['val_images', 'samples', 'validation'],
  ['arr_0', 'samples', null],
  ['arr_1', 'targets', null],
  ['X', 'samples', null],
  ['extra', null, null],
])('the name %s means %s, %s', (name, holds, part) => {
  expect(arrayRole(name)).toMatchObject({ holds, part });
});

it('targets follow the task that the user sets', async () => {
  const x = npyBytes(
    '<f4',
    [COUNT, 2],
    Float32Array.from({ length: 2 * COUNT }, (_, at) => at / 7),
  );
  const files = { 'x_train.npy': x, 'y_train.npy': y, 'x_test.npy': x, 'y_test.npy': y };
  expect(await open(files)).toMatchObject({ task: 'classification', outputShape: [3] });
  expect(await open(files, { task: 'regression' })).toMatchObject({ task: 'regression', outputShape: [1] });
  const single = npyBytes(
    '|u1',
    [COUNT, 2],
    new Uint8Array(2 * COUNT).map((_, at) => at % 2),
  );
  const rows = { ...files, 'y_train.npy': single, 'y_test.npy': single };
  expect(await open(rows)).toMatchObject({ task: 'classification', targetSize: 1 });
  expect(await open(rows, { task: 'labels' })).toMatchObject({ task: 'labels', targetSize: 2 });
});

describe('arrays that are sorted by class', () => {
  const classes = Uint8Array.from({ length: 100 }, (_, at) => Math.floor(at / 20));
  const x = npyBytes(
    '<f4',
    [100, 1],
    Float32Array.from(classes, (label, at) => label / 5 + at / 10_000),
  );
  const y = npyBytes('|u1', [100], classes);

  it.each([
    ['with', { x_train: x, y_train: y, x_test: x, y_test: y }],
    ['without', { x, y }],
  ])('are sampled evenly by a limit, %s a test split', async (_, arrays) => {
    const files = { 'a.npz': npzBytes(arrays) };
    const [all, few] = [await open(files), await open(files, { train: 10, test: 10 })];
    for (const split of ['train', 'test'] as const) {
      expect([...few[split].labels!]).toEqual([0, 0, 1, 1, 2, 2, 3, 3, 4, 4]);
      expect(samplesOf(all, all[split])).toEqual(expect.arrayContaining(samplesOf(few, few[split])));
    }
    expect(few.preparation!.holdout?.digest).toBe(all.preparation!.holdout?.digest);
  });

  it('are refused if further labeled samples would be left out', async () => {
    const parts = npzBytes({ x_train_1: x, y_train_1: y, x_train_2: x, y_train_2: y });
    await expect(open({ 'a.npz': parts })).rejects.toThrow('more labeled samples in x_train_2');
    const whole = npzBytes({ x, y });
    await expect(open({ 'train.npz': whole, 'more.npz': whole })).rejects.toThrow('would not be read: /data/more.npz');
  });
});
