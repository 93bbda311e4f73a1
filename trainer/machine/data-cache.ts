import { dataCacheFolder } from '../../src/system/cache-folder.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { proxiedFetch } from '../../src/system/proxied-fetch.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import type { DownloadComponents, DownloadOptions } from '../data/builtin/download.ts';
import { fetchDataset } from '../data/load.ts';
import type { Manifest } from '../manifest.ts';

/** The real file system, clock and HTTP client. */
export const downloadComponents: DownloadComponents = { disk: nodeDisk, fetch: proxiedFetch, clock: systemClock };

/**
 * Downloads the files of the manifest's data set that are not in the cache yet. Stops if `signal` aborts. Throws
 * DATA_MISSING or DATA_CORRUPT.
 */
export async function fillDataCache(
  data: Manifest['data'],
  onProgress: DownloadOptions['onProgress'],
  signal: AbortSignal,
): Promise<void> {
  await fetchDataset(data, dataCacheFolder(), downloadComponents, { onProgress, signal });
}
