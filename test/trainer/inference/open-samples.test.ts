import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { nodeDisk } from '../../../src/system/disk.ts';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import { type Dataset, readTargets, sampleSize } from '../../../trainer/data/dataset.ts';
import { loadDataset } from '../../../trainer/data/load.ts';
import type { Usage } from '../../../trainer/formats/mur/usage.ts';
import { usageOf } from '../../../trainer/formats/mur/usage-of.ts';
import { memorySamples } from '../../../trainer/inference/memory-samples.ts';
import { openSamples } from '../../../trainer/inference/open-samples.ts';
import type { InputSamples } from '../../../trainer/inference/samples.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { pixelsOf } from '../../support/digits-folder.ts';
import { failureOf } from '../../support/failures.ts';
import { writeImages } from '../../support/image-folder.ts';
import { memoryDisk } from '../../support/memory-disk.ts';
import { npyBytes } from '../data/arrays/npy-bytes.ts';
import { idxBytes } from '../data/idx-bytes.ts';

type Files = Readonly<Record<string, Uint8Array | string>>;

const learn = (kind: string, files: Files) =>
  loadDataset({ kind, path: '/data', train: null, test: null }, 1, { disk: memoryDisk(files), cacheFolder: '' });
const ask = (usage: Usage, name: string, content: Uint8Array | string) =>
  openSamples(usage, `/data/${name}`, memoryDisk({ [name]: content }));
const usageIn = ({ task, preparation }: Dataset): Usage => ({ task, preparation: preparation! });

/** Each sample's inputs and target. */
function allOf(samples: InputSamples, size: number) {
  return Array.from({ length: samples.count }, (_, index) => {
    const row = new Float32Array(size);
    expect(samples.read(index, row, 0)).toBe(true);
    return { row, right: samples.right(index)?.map(Math.fround) ?? null };
  });
}

/** The inputs and targets of a data set's test split. */
function testSamplesOf(dataset: Dataset) {
  return Array.from({ length: dataset.test.count }, (_, index) => {
    const [row, targets] = [new Float32Array(sampleSize(dataset)), new Float32Array(dataset.targetSize)];
    dataset.test.read(index, row, 0);
    readTargets(dataset.test, index, targets, 0);
    return { row, right: [...targets] };
  });
}

describe('digits are preprocessed bit for bit as in training', () => {
  const digits = digitsDataset({ seed: 1, train: 60, test: 30 });
  const pixels = pixelsOf(digits.test);
  const labels = digits.test.labels!;
  const usage = usageOf({ model: topologyOf('mlp-100') });
  let folder: string;
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'murmur-new-'));
    await writeImages(folder, digits);
  });
  afterAll(() => rm(folder, { recursive: true }));

  const table = (row: (index: number) => readonly unknown[], header: readonly string[]) =>
    [header, ...Array.from({ length: 30 }, (_, index) => row(index))].map((cells) => cells.join(',')).join('\n');
  const pixelRow = (index: number) => [...pixels.subarray(index * 784, (index + 1) * 784)];
  const names = Array.from({ length: 784 }, (_, at) => `pixel${at}`);
  const shares = Float32Array.from(pixels, (byte) => byte / 255);

  test.each<[string, string, Uint8Array | string, boolean]>([
    ['from a table with labels', 'train.csv', table((at) => [labels[at], ...pixelRow(at)], ['label', ...names]), true],
    ['from a table without', 'test.csv', table(pixelRow, names), false],
    ['from an array', 'x.npy', npyBytes('|u1', [30, 28, 28], pixels), false],
    ['from an array of shares of white', 'x.npy', npyBytes('<f4', [30, 784], shares), false],
    ['from an IDX file', 't10k-images-idx3-ubyte', idxBytes([30, 28, 28], pixels), false],
  ])('%s', async (_from, name, content, hasLabels) => {
    const wanted = testSamplesOf(digits).map(({ row, right }) => ({ row, right: hasLabels ? right : null }));
    expect(allOf(await ask(usage, name, content), 784)).toEqual(wanted);
  });

  test('from images in class folders', async () => {
    await writeFile(join(folder, 'test/broken.png'), 'not an image');
    const samples = await openSamples(usage, join(folder, 'test'), nodeDisk);
    const [row, wanted] = [new Float32Array(784), testSamplesOf(digits)];
    expect(samples.count).toBe(31);
    for (let index = 0; index < samples.count; index++) {
      const name = samples.name(index);
      expect(samples.read(index, row, 0)).toBe(name !== 'broken.png');
      if (name !== 'broken.png') expect({ row, right: samples.right(index) }).toEqual(wanted[Number(name.slice(2, 7))]);
    }
    expect(samples.notes).toEqual([expect.stringContaining('broken.png')]);
    const one = await openSamples(usage, join(folder, 'test', samples.name(3)), nodeDisk);
    expect([one.count, one.right(0)]).toEqual([1, null]);
  });
});

describe('rows of a table', () => {
  const rows = Array.from({ length: 40 }, (_, at) => [(at * 7) % 11, ['red', 'green'][at % 2], at % 3, 12.5 * at]);
  const csv = (columns: readonly number[], all = rows) =>
    [['weight', 'color', 'kind', 'price'], ...all].map((row) => columns.map((at) => row[at]).join(',')).join('\n');

  test.each([
    ['classes', [0, 1, 3, 2]],
    ['numbers', [0, 1, 2, 3]],
  ])('are read as in training, with %s that are right', async (_what, columns) => {
    const dataset = await learn('table', { 'train.csv': csv(columns), 'test.csv': csv(columns) });
    const same = await ask(usageIn(dataset), 'new.csv', csv([...columns].reverse()));
    expect(allOf(same, sampleSize(dataset))).toEqual(testSamplesOf(dataset));
    const without = await ask(usageIn(dataset), 'new.csv', csv(columns.slice(0, 3)));
    expect(allOf(without, sampleSize(dataset))).toEqual(
      testSamplesOf(dataset).map(({ row }) => ({ row, right: null })),
    );
  });

  test('that are empty or have an unknown class are reported', async () => {
    const usage = usageIn(await learn('table', { 'train.csv': csv([0, 1, 3, 2]) }));
    const samples = await ask(usage, 'new.csv', `${csv([0, 1, 3, 2])}\nNA,NA,NA,1\n3,red,5,seven`);
    expect([samples.read(40, new Float32Array(9), 0), samples.read(41, new Float32Array(9), 0)]).toEqual([false, true]);
    expect([samples.right(0), samples.right(41)]).toEqual([[0], null]);
    expect(samples.notes).toEqual([
      'skipped 1 empty row',
      'not scored: 1 of 42 rows, whose kind is not a class of the model (row 42: seven)',
    ]);
  });

  test('with one column need a second one, which may be empty', async () => {
    const line = Array.from({ length: 40 }, (_, x) => `${x},${x / 7}`).join('\n');
    const usage = usageIn(await learn('table', { 'line.csv': `x,y\n${line.replaceAll(/^(\d+),(.*)$/gm, '$2,$1')}` }));
    const alone = await failureOf(ask(usage, 'new.csv', 'x\n1.5\n2.5\n'), 'DATA_CORRUPT');
    expect(alone.message).toBe(
      '/data/new.csv: columns: a single column is not recognized as a table; add a column y next to x (its cells may be empty)',
    );
    expect(await ask(usage, 'new.csv', 'x,y\n1.5,\n2.5,\n')).toMatchObject({ count: 2 });
    const none = await failureOf(ask(usage, 'new.csv', 'x,y\n'), 'DATA_CORRUPT');
    expect(none.message).toMatch(/found no samples/);
  });

  test('that lack a column, or are not a table, are rejected with a hint', async () => {
    const usage = usageIn(await learn('table', { 'train.csv': csv([0, 1, 3, 2]) }));
    const lacking = await failureOf(ask(usage, 'new.csv', csv([0, 3])), 'DATA_CORRUPT');
    expect(lacking.message).toMatch(
      /^\/data\/new.csv: columns: the column color is missing \(found weight, price\); include [^\n]+$/,
    );
    const image = await failureOf(ask(usage, 'a.png', Uint8Array.of(0x89, 0x50, 0x4e, 0x47, 0)), 'DATA_CORRUPT');
    expect(image.message).toMatch(/cannot read an image; pass a table .* with the columns weight, color, price$/);
    await failureOf(openSamples(usage, '/nowhere', memoryDisk({})), 'DATA_MISSING');
  });
});

describe('arrays of numbers', () => {
  const x = Float32Array.from({ length: 60 }, (_, at) => (at * 37) % 50);
  const y = Float32Array.from({ length: 20 }, (_, at) => Math.sin(at));
  const files = {
    'x_train.npy': npyBytes('<f4', [20, 3], x),
    'y_train.npy': npyBytes('<f4', [20], y),
    'x_test.npy': npyBytes('<f4', [20, 3], x),
    'y_test.npy': npyBytes('<f4', [20], y),
  };

  test('are scaled as in training; a single sample needs no batch dimension', async () => {
    const dataset = await learn('arrays', files);
    const wanted = testSamplesOf(dataset).map(({ row }) => ({ row, right: null }));
    const usage = usageIn(dataset);
    expect(allOf(await ask(usage, 'x.npy', files['x_test.npy']), 3)).toEqual(wanted);
    const one = await ask(usage, 'one.npy', npyBytes('<f4', [3], x.subarray(3, 6)));
    expect(allOf(one, 3)).toEqual([wanted[1]]);
  });

  test('in memory are scaled like those in a file, and must have the right size', async () => {
    const dataset = await learn('arrays', files);
    const wanted = testSamplesOf(dataset).map(({ row }) => ({ row, right: null }));
    const open = (samples: unknown[]) => memorySamples(usageIn(dataset), samples, memoryDisk({}));
    expect(allOf(await open([x.subarray(0, 3), [...x.subarray(3, 6)]]), 3)).toEqual(wanted.slice(0, 2));
    await failureOf(open([[1, 2]]), 'DATA_CORRUPT');
    await failureOf(open([{ x: 1 }]), 'DATA_CORRUPT');
  });

  test('of the wrong shape are rejected with the expected shape', async () => {
    const usage = usageIn(await learn('arrays', files));
    const wide = await failureOf(ask(usage, 'x.npy', npyBytes('<f4', [15, 4], x)), 'DATA_CORRUPT');
    expect(wide.message).toMatch(/samples: each sample has shape 4, but the model expects 3; [^\n]+$/);
    const images = usageOf({ model: topologyOf('lenet-5') });
    const small = await failureOf(ask(images, 'x.npy', npyBytes('<f4', [15, 2, 2], x)), 'DATA_CORRUPT');
    expect(small.message).toMatch(/images: the images are 2 x 2, but the model expects 28 x 28 x 1; [^\n]+$/);
  });
});
