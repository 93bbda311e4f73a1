import type { DataFields } from '../../../../trainer/data/data-source.ts';
import { type Dataset, readTargets, type Split, sampleSize } from '../../../../trainer/data/dataset.ts';
import { loadDataset } from '../../../../trainer/data/load.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';

/** Loads a table, or a folder of tables, as a data set. */
export function openTable(
  files: Uint8Array | string | Readonly<Record<string, Uint8Array | string>>,
  fields: Partial<DataFields> = {},
): Promise<Dataset> {
  const all = typeof files === 'string' || files instanceof Uint8Array ? { 'some.csv': files } : files;
  const data = { kind: 'table', path: '/data', train: null, test: null, ...fields };
  return loadDataset(data, 1, { disk: memoryDisk(all), cacheFolder: '' });
}

/** Returns the inputs and target of each sample, rounded for readability. */
export function samplesOf(dataset: Dataset, split: Split): number[][] {
  const size = sampleSize(dataset);
  return Array.from({ length: split.count }, (_, index) => {
    const row = new Float32Array(size + 1);
    split.read(index, row, 0);
    readTargets(split, index, row, size);
    return Array.from(row, (value) => Math.round(value * 1000) / 1000);
  });
}
