import { type FailureCode, isFailure, MurmurError } from '../../src/support/errors.ts';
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
  throw missingData('data.path', path, 'check that the file still exists');
}

/** Returns a DATA_MISSING error. Without `problem`, it says that there is no data set at `path`. */
export function missingData(field: string, path: string, hint: string, problem?: string): MurmurError {
  return new MurmurError({ code: 'DATA_MISSING', field, path, hint, ...(problem !== undefined && { problem }) });
}

/** Returns a DATA_CORRUPT error for a data file. `place` is the location in the file, such as a line or a column. */
export function unreadable(file: string, place: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file, field: place, problem, hint });
}

/** Resolves to null if `work` fails with one of the codes, or with any `MurmurError` if none is given. */
export function nullOnFailure<T>(work: Promise<T>, ...codes: FailureCode[]): Promise<T | null> {
  return work.catch((error) => {
    if (isFailure(error) && (codes.length === 0 || codes.includes(error.code))) return null;
    throw error;
  });
}
