import { type Disk, nodeDisk } from '../../src/system/disk.ts';
import type { SampleCounts } from '../../trainer/data/data-source.ts';
import type { Dataset } from '../../trainer/data/dataset.ts';
import { loadDataset } from '../../trainer/data/load.ts';

/** The data set of one kind that lies in a folder. */
export function openData(
  kind: string,
  path: string,
  counts: SampleCounts = { train: null, test: null },
  disk: Disk = nodeDisk,
): Promise<Dataset> {
  return loadDataset({ kind, path, ...counts }, 1, { disk, cacheFolder: '' });
}
