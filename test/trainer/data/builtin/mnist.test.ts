import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { datasetPath } from '../../../../benchmarks/local-datasets.ts';
import { parseIdx } from '../../../../trainer/data/builtin/idx.ts';
import type { IdxArrays } from '../../../../trainer/data/builtin/idx-files.ts';
import { mnistDataset } from '../../../../trainer/data/builtin/mnist.ts';
import { openData } from '../../../support/open-data.ts';
import { idxBytes } from '../idx-bytes.ts';

const all = { train: null, test: null };
const published = datasetPath('mnist');

function failing(failure: object) {
  return expect.objectContaining({ failure: expect.objectContaining(failure) });
}

function arrays(changes: Partial<IdxArrays> = {}): IdxArrays {
  const images = (file: string, count: number) =>
    parseIdx(
      file,
      idxBytes(
        [count, 2, 3],
        Uint8Array.from({ length: count * 6 }, (_, at) => (at === 0 ? 255 : at * 5)),
      ),
      3,
    );
  const labels = (file: string, values: number[]) =>
    parseIdx(file, idxBytes([values.length], Uint8Array.from(values)), 1);
  return {
    trainImages: images('train-images', 4),
    trainLabels: labels('train-labels', [3, 0, 9, 1]),
    testImages: images('test-images', 2),
    testLabels: labels('test-labels', [5, 6]),
    ...changes,
  };
}

describe('mnistDataset', () => {
  it('reads samples scaled to [0, 1], at the offset', () => {
    const dataset = mnistDataset(arrays(), all);
    expect(dataset).toMatchObject({ name: 'mnist', sampleShape: [2, 3], outputShape: [10] });
    expect([...dataset.train.labels!]).toEqual([3, 0, 9, 1]);
    const row = new Float32Array(8).fill(-1);
    dataset.train.read(1, row, 1);
    expect([...row]).toEqual([-1, ...[30, 35, 40, 45, 50, 55].map((byte) => Math.fround(byte / 255)), -1]);
  });

  it('takes the requested samples evenly from sorted files', () => {
    const labels = Uint8Array.from({ length: 100 }, (_, at) => Math.floor(at / 10));
    const pixels = Uint8Array.from([...labels].flatMap((label) => [label, 255]));
    const trainImages = parseIdx('images', idxBytes([100, 1, 2], pixels), 3);
    const trainLabels = parseIdx('labels', idxBytes([100], labels), 1);
    const sorted = { trainImages, trainLabels, testImages: trainImages, testLabels: trainLabels };
    const { train, test } = mnistDataset(sorted, { train: 10, test: 20 });
    expect([...train.labels!]).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
    expect([...test.labels!]).toEqual([...train.labels!].flatMap((label) => [label, label]));
    const row = new Float32Array(2);
    train.read(7, row, 0);
    expect([...row]).toEqual([Math.fround(7 / 255), 1]);
  });

  it('refuses to take more samples than there are', () => {
    expect(() => mnistDataset(arrays(), { train: null, test: 3 })).toThrow(
      failing({ code: 'CONFIG_INVALID', field: 'data.test' }),
    );
  });

  it('refuses a label beyond the ten classes', () => {
    const testLabels = parseIdx('test-labels', idxBytes([2], Uint8Array.of(1, 10)), 1);
    const failure = { code: 'DATA_CORRUPT', file: 'test-labels', field: 'label 1' };
    expect(() => mnistDataset(arrays({ testLabels }), all)).toThrow(failing(failure));
  });

  it('reports the label range of another data set, and suggests data.kind=idx', () => {
    const testLabels = parseIdx('test-labels', idxBytes([2], Uint8Array.of(1, 26)), 1);
    const failure = {
      problem: expect.stringContaining('range from 1 to 26'),
      hint: expect.stringContaining('data.kind=idx'),
    };
    expect(() => mnistDataset(arrays({ testLabels }), all)).toThrow(failing(failure));
  });

  it('reads images that were saved as 0 and 1 as black and white', () => {
    const binary = (file: string, count: number) =>
      parseIdx(
        file,
        idxBytes(
          [count, 2, 3],
          new Uint8Array(6 * count).map((_, at) => at % 2),
        ),
        3,
      );
    const { train } = mnistDataset(arrays({ trainImages: binary('a', 4), testImages: binary('b', 2) }), all);
    const row = new Float32Array(6);
    train.read(1, row, 0);
    expect([...row]).toEqual([0, 1, 0, 1, 0, 1]);
  });

  it('refuses labels that are not as many as the images', () => {
    const trainLabels = parseIdx('train-labels', idxBytes([3], Uint8Array.of(1, 2, 3)), 1);
    const failure = { code: 'DATA_CORRUPT', file: 'train-labels', field: 'shape[0]' };
    expect(() => mnistDataset(arrays({ trainLabels }), all)).toThrow(failing(failure));
  });

  it('refuses images of two shapes', () => {
    const testImages = parseIdx('test-images', idxBytes([2, 3, 2], new Uint8Array(12)), 3);
    const failure = { code: 'DATA_CORRUPT', file: 'test-images', field: 'shape' };
    expect(() => mnistDataset(arrays({ testImages }), all)).toThrow(failing(failure));
  });
});

describe('MNIST in a folder', () => {
  let folder: string;
  const contents = {
    'train-images': idxBytes([2, 1, 2], Uint8Array.of(1, 2, 3, 255)),
    'train-labels': idxBytes([2], Uint8Array.of(7, 8)),
    't10k-images': idxBytes([1, 1, 2], Uint8Array.of(5, 255)),
    't10k-labels': idxBytes([1], Uint8Array.of(9)),
  };

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'murmur-mnist-'));
  });
  afterEach(() => rm(folder, { recursive: true }));

  async function write(spell: (name: string, dimensions: number) => string, packed: boolean): Promise<void> {
    for (const [name, content] of Object.entries(contents)) {
      const path = join(folder, spell(name, name.endsWith('images') ? 3 : 1));
      await writeFile(path, packed ? gzipSync(content) : content);
    }
  }

  it.each([
    ['as published, packed', (name: string, dimensions: number) => `${name}-idx${dimensions}-ubyte.gz`, true],
    ['as published, unpacked', (name: string, dimensions: number) => `${name}-idx${dimensions}-ubyte`, false],
    ['spelt with a dot', (name: string, dimensions: number) => `${name}.idx${dimensions}-ubyte`, false],
    ['spelt with a dot, packed', (name: string, dimensions: number) => `${name}.idx${dimensions}-ubyte.gz`, true],
    ['packed without saying so', (name: string, dimensions: number) => `${name}-idx${dimensions}-ubyte`, true],
  ])('reads any data set of the format: %s', async (_, spell, packed) => {
    await write(spell, packed);
    const { train, test } = await openData('mnist', folder, all);
    expect([...train.labels!, ...test.labels!]).toEqual([7, 8, 9]);
  });

  it('names the folder that is not there', async () => {
    const path = join(folder, 'absent', 'train-images-idx3-ubyte');
    const failure = {
      code: 'DATA_MISSING',
      field: 'data.path',
      path,
      hint: expect.stringContaining('set data.path (or --data) to'),
    };
    await expect(openData('mnist', join(folder, 'absent'), all)).rejects.toEqual(failing(failure));
  });

  it('names the file that is missing', async () => {
    await write((name, dimensions) => `${name}-idx${dimensions}-ubyte`, false);
    await rm(join(folder, 't10k-labels-idx1-ubyte'));
    const failure = { code: 'DATA_MISSING', path: join(folder, 't10k-labels-idx1-ubyte') };
    await expect(openData('mnist', folder, all)).rejects.toEqual(failing(failure));
  });

  it('treats a folder in place of a file as a missing file', async () => {
    await mkdir(join(folder, 'train-images-idx3-ubyte'));
    await expect(openData('mnist', folder, all)).rejects.toEqual(failing({ code: 'DATA_MISSING' }));
  });

  it('names the file that is broken', async () => {
    await write((name, dimensions) => `${name}-idx${dimensions}-ubyte`, false);
    const file = join(folder, 'train-labels-idx1-ubyte');
    await writeFile(file, 'not labels at all');
    await expect(openData('mnist', folder, all)).rejects.toEqual(
      failing({ code: 'DATA_CORRUPT', file, field: 'magic' }),
    );
  });

  it.skipIf(!existsSync(published))(
    `reads MNIST itself (needs mnist in MURMUR_DATASETS)`,
    { tags: 'datasets' },
    async () => {
      const { train, test, sampleShape } = await openData('mnist', published, all);
      expect([train.count, test.count, ...sampleShape]).toEqual([60_000, 10_000, 28, 28]);
      // The first labels, and the share of ink that the literature gives as the mean of the training set.
      expect([...train.labels!.subarray(0, 5)]).toEqual([5, 0, 4, 1, 9]);
      expect([...test.labels!.subarray(0, 5)]).toEqual([7, 2, 1, 0, 4]);
      const sample = new Float32Array(784);
      let sum = 0;
      for (let index = 0; index < train.count; index++) {
        train.read(index, sample, 0);
        for (const level of sample) sum += level;
      }
      expect(sum / (train.count * 784)).toBeCloseTo(0.1307, 4);
    },
  );
});
