import type { DownloadComponents, DownloadOptions } from '../../src/data/builtin/download.ts';
import { fetchDataset } from '../../src/data/load.ts';
import type { Manifest } from '../../src/manifest.ts';
import { nodeDisk } from '../../src/support/disk.ts';
import { systemClock } from '../../src/support/system-clock.ts';
import { dataCacheFolder } from './cache-folder.ts';
import { proxiedFetch } from './proxied-fetch.ts';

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
