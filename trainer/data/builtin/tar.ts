import { basename } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { entriesSync } from 'tar';
import { unreadable } from '../read-file.ts';

/** Returns the regular files of a gzipped tar archive by their base names. Throws DATA_CORRUPT. */
export function readTar(file: string, packed: Uint8Array, maxOutputLength: number): Map<string, Uint8Array> {
  try {
    const entries = Iterator.from(entriesSync(gunzipSync(packed, { maxOutputLength }), { strict: true }));
    return new Map(entries.filter(({ type }) => type === 'File').map((entry) => [basename(entry.path), entry.bytes()]));
  } catch (error) {
    const problem = `the archive cannot be unpacked (${error instanceof Error ? error.message : error})`;
    throw unreadable(file, 'content', problem, 'download the file again');
  }
}
