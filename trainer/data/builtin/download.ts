import { hash } from 'node:crypto';
import { join } from 'node:path';
import { isFailure, type MurmurError } from '../../../src/support/errors.ts';
import type { Disk } from '../../../src/system/disk.ts';
import {
  type FetchComponents,
  type FetchOptions,
  fetchFile,
  type PublishedFile,
  rootMessage,
} from '../../../src/system/download.ts';
import { missingData, nullOnFailure } from '../read-file.ts';

const LOCAL_COPY_HINT = 'set data.path (or --data) to a folder that holds the files';
const CORRUPT_HINT = `try again later, or ${LOCAL_COPY_HINT}`;

export interface DownloadComponents extends FetchComponents {
  readonly disk: Disk;
}

/** Cancellation does not throw, so the caller must check the signal. */
export interface DownloadOptions extends Omit<FetchOptions, 'hint'> {
  /** Base URLs, each ending in a slash. */
  readonly mirrors: readonly string[];
}

/**
 * Downloads the files that are missing or damaged in `folder`. Concurrent processes are safe, because each file is
 * renamed into place and all processes write the same bytes.
 *
 * @throws DATA_MISSING if no mirror serves a file, DATA_CORRUPT if a checksum is wrong
 */
export async function downloadFiles(
  components: DownloadComponents,
  files: readonly PublishedFile[],
  folder: string,
  options: DownloadOptions,
): Promise<void> {
  for (const file of files) {
    const path = join(folder, file.name);
    if (await isPresent(components.disk, path, file)) continue;
    const content = await fetchFromAny(components, file, path, options);
    if (content === null) return;
    await components.disk.replace(path, content);
  }
}

/** Whether the file exists with the published size and checksum. */
export async function isPresent(disk: Disk, path: string, file: PublishedFile): Promise<boolean> {
  // A file that is larger than the published one counts as damaged.
  const content = await nullOnFailure(disk.read(path, file.bytes), 'DATA_CORRUPT');
  return content !== null && matches(content, file);
}

/**
 * Downloads a file from the first mirror that serves it with the right checksum. Returns null if canceled.
 *
 * @param path the destination, for error messages
 * @throws DATA_MISSING if no mirror serves the file, DATA_CORRUPT if its checksum is wrong
 */
export async function fetchFromAny(
  components: DownloadComponents,
  file: PublishedFile,
  path: string,
  options: DownloadOptions,
): Promise<Uint8Array | null> {
  const problems: string[] = [];
  let corrupt: MurmurError | undefined;
  for (const mirror of options.mirrors) {
    const url = `${mirror}${file.name}`;
    try {
      return await fetchFile(components, file, url, { ...options, hint: CORRUPT_HINT });
    } catch (error) {
      if (options.signal?.aborted) return null;
      // A configuration error would be the same for every mirror.
      if (isFailure(error, 'CONFIG_INVALID')) throw error;
      if (isFailure(error, 'DATA_CORRUPT')) corrupt = error;
      problems.push(`${url}: ${rootMessage(error)}`);
    }
  }
  const hint = `the download failed (${problems.join(', ')}), so ${LOCAL_COPY_HINT}`;
  throw corrupt ?? missingData('data.path', path, hint);
}

/** Whether `content` has the published size and checksum. */
export function matches(content: Uint8Array, file: PublishedFile): boolean {
  return content.length === file.bytes && hash('sha256', content) === file.sha256;
}
