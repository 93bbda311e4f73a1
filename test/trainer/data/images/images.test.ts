import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { nodeDisk } from '../../../../src/system/disk.ts';
import type { Dataset } from '../../../../trainer/data/dataset.ts';
import { loadDataset } from '../../../../trainer/data/load.ts';
import { failureOf } from '../../../support/failures.ts';
import { pngBytes } from './png-bytes.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-images-'));
});
afterEach(() => rm(folder, { recursive: true }));

/** Returns an image of a single gray level. */
const gray = (level: number, width = 2, height = 2) =>
  pngBytes({ width, height, depth: 8, type: 0 }, Array(height).fill(Array(width).fill(level)));

async function write(files: Readonly<Record<string, string | Uint8Array>>): Promise<void> {
  for (const [name, content] of Object.entries(files)) {
    await mkdir(dirname(join(folder, name)), { recursive: true });
    await writeFile(join(folder, name), content);
  }
}

const open = (fields: object = {}) =>
  loadDataset({ kind: 'images', path: folder, train: null, test: null, ...fields }, 1, {
    disk: nodeDisk,
    cacheFolder: '',
  });

/** The first pixel of each sample, from 0 to 255. */
function levels({ sampleShape, ...dataset }: Dataset, split: 'train' | 'test' = 'train'): number[] {
  const row = new Float32Array(sampleShape.reduce((product, side) => product * side, 1));
  return Array.from({ length: dataset[split].count }, (_, index) => {
    dataset[split].read(index, row, 0);
    return Math.round(255 * row[0]!);
  });
}

const classesOf = ({ preparation }: Dataset) => preparation!.outputs;

describe('class folders', () => {
  test('are read as a training and a test split', async () => {
    await write({
      'train/cat/a.png': gray(100),
      'train/dog/b.png': gray(200),
      'test/dog/c.png': gray(150),
    });
    const dataset = await open();
    expect(dataset).toMatchObject({ name: 'images', sampleShape: [2, 2], outputShape: [2], notes: [] });
    expect(classesOf(dataset)).toEqual(['cat', 'dog']);
    expect([...dataset.train.labels!, ...dataset.test.labels!]).toEqual([0, 1, 1]);
    expect([levels(dataset), levels(dataset, 'test')]).toEqual([[100, 200], [150]]);
  });

  test.each([
    ['Training', 'Validation'],
    ['archive/seg_train/seg_train', 'archive/seg_test/seg_test'],
    ['data/train', 'data/val'],
    ['cats.train', 'cats.valid'],
  ])('are found in %s and %s', async (train, test) => {
    await write({
      [`${train}/cat/a.png`]: gray(100),
      [`${train}/dog/2020/may/b.png`]: gray(200),
      [`${test}/Dog/c.png`]: gray(150),
    });
    const dataset = await open();
    expect(classesOf(dataset)).toEqual(['cat', 'dog']);
    expect([...dataset.test.labels!]).toEqual([1]);
  });

  test('unlabeled test images are skipped in favor of the validation split', async () => {
    await write({
      'train/cat/a.png': gray(100),
      'train/dog/b.png': gray(200),
      'test/unknown/c.png': gray(1),
      'valid/cat/d.png': gray(150),
    });
    const dataset = await open();
    expect([dataset.outputShape, levels(dataset, 'test')]).toEqual([[2], [150]]);
    expect(dataset.notes).toEqual(['skipped folders outside the training and test splits (test)']);
  });

  test('a class may be called train', async () => {
    await write(
      Object.fromEntries(['car/a', 'car/b', 'car/c', 'train/d', 'train/e'].map((name) => [`${name}.png`, gray(100)])),
    );
    expect(classesOf(await open())).toEqual(['car', 'train']);
  });

  test('numeric names sort by value, uppercase sorts first, and names may differ only in case', async () => {
    const names = ['10/a', '9/a', '0/a', '0/b', '0/c'];
    await write(Object.fromEntries(names.map((name) => [`${name}.png`, gray(100)])));
    expect(classesOf(await open())).toEqual(['0', '9', '10']);
    await write({ 'b/a.png': gray(100), 'B/a.png': gray(100) });
    expect(classesOf(await open())).toEqual(['0', '9', '10', 'B', 'b']);
  });

  test('the first samples cover all classes', async () => {
    const names = Array.from({ length: 12 }, (_, at) => String.fromCharCode(97 + at));
    await write(Object.fromEntries(names.map((name) => [`train/cat/${name}.png`, gray(100)])));
    await write(Object.fromEntries(names.slice(0, 4).map((name) => [`train/dog/${name}.png`, gray(200)])));
    await write({ 'test/cat/a.png': gray(100) });
    const { train } = await open({ train: 8 });
    expect([...train.labels!].filter((label) => label === 1)).toHaveLength(2);
  });
});

describe('without a test split', () => {
  test('a fifth is held out, depending on the seed', async () => {
    for (let at = 0; at < 50; at++) await write({ [`${at % 2 ? 'cat' : 'dog'}/${at}.png`]: gray(100 + at) });
    const dataset = await open();
    const again = await open();
    expect([dataset.train.count, dataset.test.count]).toEqual([40, 10]);
    const both = [...levels(dataset), ...levels(dataset, 'test')].sort((a, b) => a - b);
    expect(both).toEqual(Array.from({ length: 50 }, (_, at) => 100 + at));
    expect(levels(again, 'test')).toEqual(levels(dataset, 'test'));
    expect(again.digest).toBe(dataset.digest);
  });
});

describe('the input shape', () => {
  const classes = (...images: Uint8Array[]) =>
    write(
      Object.fromEntries(
        images.flatMap((file, at) => ['train', 'test'].map((part) => [`${part}/${at}/${at}.png`, file])),
      ),
    );

  test('is the common image size if there is one, and otherwise 64 x 64 or data.size', async () => {
    await classes(gray(100, 7, 3), gray(200, 7, 3));
    expect((await open()).sampleShape).toEqual([3, 7]);
    expect((await open({ size: 5 })).sampleShape).toEqual([5, 5]);
    await classes(gray(100, 7, 3), gray(200, 8, 3));
    expect((await open()).sampleShape).toEqual([64, 64]);
    await classes(gray(100, 500, 3), gray(200, 500, 3));
    expect((await open()).sampleShape).toEqual([64, 64]);
  });

  test('is grayscale for gray images saved as RGB, and RGB if any image has color', async () => {
    const colored = (...pixel: number[]) => pngBytes({ width: 1, height: 1, depth: 8, type: 2 }, [pixel]);
    await classes(colored(100, 100, 100), gray(200, 1, 1));
    const dataset = await open();
    expect([dataset.sampleShape, levels(dataset)]).toEqual([
      [1, 1],
      [100, 200],
    ]);
    await classes(colored(100, 100, 100), colored(255, 0, 0));
    const { sampleShape, preparation, train } = await open();
    expect(sampleShape).toEqual([1, 1, 3]);
    const row = new Float32Array(3);
    train.read(1, row, 0);
    const { mean, deviation } = preparation!.input as { mean: number[]; deviation: number[] };
    [1, 0, 0].forEach((share, channel) => {
      expect(row[channel]).toBeCloseTo((share - mean[channel]!) / deviation[channel]!, 5);
    });
  });
});

describe('a file that is not a PNG, JPEG, WebP or BMP image', () => {
  test('is skipped with a note', async () => {
    await write({
      'train/cat/a.png': gray(100),
      'train/cat/.DS_Store': '',
      'train/cat/Thumbs.db': '',
      'train/cat/notes.txt': '',
      'train/.ipynb_checkpoints/a.png': gray(1),
      'train/dog/b.jpg': gray(200),
      'train/masks/d.txt': '',
      'train/e.png': gray(1),
      'train/bird/.keep': '',
      'test/cat/f.png': gray(100),
      'README.md': '',
    });
    const dataset = await open();
    // An empty folder still defines a class.
    expect(classesOf(dataset)).toEqual(['bird', 'cat', 'dog']);
    expect(levels(dataset)).toEqual([100, 200]);
    expect([...dataset.notes!].sort()).toEqual([
      'skipped folders without a supported image (masks)',
      'skipped hidden files (.ipynb_checkpoints and 3 more)',
      'skipped images outside a class folder (e.png)',
      'skipped non-image files (notes.txt and 1 more)',
    ]);
  });

  test('is refused if all images are unreadable, as is a folder without classes', async () => {
    await write({ 'cat/a.png': 'a', 'dog/b.png': 'b' });
    await write(Object.fromEntries(['c', 'd', 'e'].map((name) => [`dog/${name}.png`, name])));
    const broken = await failureOf(open(), 'DATA_MISSING');
    expect(broken.failure).toMatchObject({
      path: folder,
      problem: expect.stringContaining('is not a PNG, JPEG, WebP or BMP image'),
    });
    await rm(join(folder, 'cat'), { recursive: true });
    await rm(join(folder, 'dog'), { recursive: true });
    await write({ 'a.png': gray(100) });
    const flat = await failureOf(open(), 'DATA_MISSING');
    expect(flat.failure).toMatchObject({ path: folder, hint: expect.stringContaining('one folder per class') });
  });
});
