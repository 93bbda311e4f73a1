import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { nodeDisk } from '../../../../src/system/disk.ts';
import { type Dataset, sampleSize } from '../../../../trainer/data/dataset.ts';
import { loadDataset } from '../../../../trainer/data/load.ts';
import { pngBytes } from './png-bytes.ts';

// Written by Pillow. Each has two pixels: (200, 10, 30) and black, which is transparent in the lossless WebP file.
export const LOSSLESS_WEBP = Buffer.from('UklGRh4AAABXRUJQVlA4TBIAAAAvAQAAEA8wCoM8HvMf8MiI/gc=', 'base64');
export const LOSSY_WEBP = Buffer.from(
  'UklGRjwAAABXRUJQVlA4IDAAAADQAQCdASoCAAEAAUAmJaACdAEO+KeoAAD+/tctx+19tkXGE0k6P/ln/+y3/ZbwgAA=',
  'base64',
);
export const BMP = Buffer.from(
  'Qk0+AAAAAAAAADYAAAAoAAAAAgAAAAEAAAABABgAAAAAAAgAAADEDgAAxA4AAAAAAAAAAAAAHgrIAAAAAAA=',
  'base64',
);

/** A PNG file of one gray pixel. */
export const gray = (level: number) => pngBytes({ width: 1, height: 1, depth: 8, type: 0 }, [[level]]);

/** Writes files into a folder that is removed after the test. */
export async function folderWith(files: Readonly<Record<string, string | Uint8Array>>): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'murmur-images-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  for (const [name, content] of Object.entries(files)) {
    await mkdir(dirname(join(folder, name)), { recursive: true });
    await writeFile(join(folder, name), content);
  }
  return folder;
}

export function openImages(path: string, fields: object = {}): Promise<Dataset> {
  const data = { kind: 'images', path, train: null, test: null, ...fields };
  return loadDataset(data, 1, { disk: nodeDisk, cacheFolder: '' });
}

/** Each sample of a grayscale split as its class name followed by its pixels, from 0 to 255. */
export function samplesOf(dataset: Dataset, split: 'train' | 'test' = 'train'): (string | number)[][] {
  const row = new Float32Array(sampleSize(dataset));
  return Array.from(dataset[split].labels!, (label, index) => {
    dataset[split].read(index, row, 0);
    return [dataset.preparation!.outputs![label]!, ...Array.from(row, (value) => Math.round(255 * value))];
  });
}
