import { MurmurError } from '../../src/support/errors.ts';
import type { Disk, LargeFile } from '../../src/system/disk.ts';

const CHUNK_BYTES = 2 ** 20;

/** Yields a byte range of a file in chunks. Chunks are read on demand, so stopping early saves the remaining reads. */
export function* fileChunks(file: LargeFile, from = 0, to = file.size): Generator<Uint8Array> {
  for (let at = from; at < to; at += CHUNK_BYTES) yield file.read(at, Math.min(CHUNK_BYTES, to - at));
}

/** Opens a file. Throws DATA_MISSING if it does not exist. */
export async function openExisting(disk: Disk, path: string): Promise<LargeFile> {
  const file = await disk.open(path);
  if (file !== null) return file;
  throw new MurmurError({ code: 'DATA_MISSING', field: 'data.path', path, hint: 'check that the file still exists' });
}

/** Returns a DATA_CORRUPT error for a data file. `place` is the location in the file, such as a line or a column. */
export function unreadable(file: string, place: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file, field: place, problem, hint });
}
