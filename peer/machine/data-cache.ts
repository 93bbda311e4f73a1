import type { DownloadComponents, DownloadOptions } from '../../src/data/builtin/download.ts';
import { fetchDataset } from '../../src/data/load.ts';
import type { Manifest } from '../../src/manifest.ts';
import { nodeDisk } from '../../src/support/disk.ts';
import { systemClock } from '../../src/support/system-clock.ts';
import { dataCacheFolder } from './cache-folder.ts';
import { proxiedFetch } from './proxied-fetch.ts';

/** This machine's disk, time and way to the network. */
export const downloadComponents: DownloadComponents = { disk: nodeDisk, fetch: proxiedFetch, clock: systemClock };

/**
 * Downloads into the cache what the manifest's data set lacks there, until `signal` aborts. Throws DATA_MISSING,
 * DATA_CORRUPT.
 */
export async function fillDataCache(
  data: Manifest['data'],
  onProgress: DownloadOptions['onProgress'],
  signal: AbortSignal,
): Promise<void> {
  await fetchDataset(data, dataCacheFolder(), downloadComponents, { onProgress, signal });
}
