import type { Disk, LargeFile } from '../../../src/system/disk.ts';
import { openExisting, unreadable } from '../read-file.ts';
import type { RecordFile } from './records.ts';

export const JSON_NAME = /\.(jsonl|ndjson|json)(\.gz)?$/i;
export const RECORDS_NAME = /\.(parquet|pq|(jsonl|ndjson|json)(\.gz)?)$/i;
const JSON_START = /^\s*(\[\s*)?\{\s*"/;

/** Opens a Parquet or JSON file, and returns null for any other format. Throws DATA_CORRUPT. */
export async function openRecords(file: LargeFile): Promise<RecordFile | null> {
  requireDownloaded(file);
  const start = startOf(file);
  // The parsers are imported lazily, so that peers with other kinds of data start faster.
  if (start.startsWith('PAR1')) return (await import('./parquet.ts')).openParquet(file);
  if (JSON_NAME.test(file.path) || (JSON_START.test(start) && !/\.(txt|log)$/i.test(file.path)))
    return (await import('./json.ts')).openJson(file);
  return null;
}

/** Opens the Parquet or JSON file at a path. Throws DATA_MISSING, DATA_CORRUPT. */
export async function openRecordsAt(disk: Disk, path: string): Promise<RecordFile> {
  const records = await openRecords(await openExisting(disk, path));
  if (records !== null) return records;
  throw unreadable(path, 'content', 'the file is neither Parquet nor JSON', 'download or copy it again');
}

/** Throws DATA_CORRUPT for a Git LFS pointer, which is what a clone without Git LFS has in place of the data. */
export function requireDownloaded(file: LargeFile): void {
  if (!startOf(file).startsWith('version https://git-lfs.')) return;
  const hint = 'download the data with "git lfs pull" in its repository';
  throw unreadable(file.path, 'content', 'the file is a Git LFS pointer, not the data', hint);
}

function startOf(file: LargeFile): string {
  return new TextDecoder().decode(file.read(0, Math.min(64, file.size)));
}
