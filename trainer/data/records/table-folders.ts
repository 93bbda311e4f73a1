import { dirname } from 'node:path';
import { configError } from '../../../src/support/errors.ts';
import { formatList } from '../../../src/support/format.ts';
import type { Disk } from '../../../src/system/disk.ts';
import { missingData } from '../read-file.ts';
import { partitionFolders } from './partitions.ts';
import { requireAllShards } from './shards.ts';

/** Twice the files that a search lists, because each may have a checksum. */
const MAX_ENTRIES = 20_000;
const MAX_NAMED = 3;
/** Spark and Hadoop write such a checksum beside each part. An empty partition has neither. */
const CHECKSUM = /^\.(part-.+)\.crc$/s;
/** These tables keep the files of overwritten rows, and only their log says which files are current. */
const LOGS = new Map([
  ['_delta_log', 'Delta Lake'],
  ['.hoodie', 'Hudi'],
]);

/**
 * Throws DATA_MISSING if a table lacks some of its files, and CONFIG_INVALID if they may hold rows that it has
 * removed.
 */
export async function requireWholeTable(disk: Disk, field: string, shards: readonly string[]): Promise<void> {
  requireAllShards(field, shards);
  for (const folder of new Set(shards.flatMap((path) => [path, ...partitionFolders(path)].map(dirname)))) {
    const names = new Set(((await disk.list(folder, MAX_ENTRIES)) ?? []).map(({ name }) => name));
    for (const [log, format] of LOGS) {
      if (!names.has(log)) continue;
      const problem = `${folder} is a ${format} table, whose files may hold rows that ${log} has removed`;
      throw configError(field, problem, 'write its current rows to a plain Parquet file, and use that');
    }
    const lost = [...names].flatMap((name) => CHECKSUM.exec(name)?.[1] ?? []).filter((part) => !names.has(part));
    if (lost.length === 0 || names.size === MAX_ENTRIES) continue;
    const problem = `lacks ${formatList(lost.sort().slice(0, MAX_NAMED))}${lost.length > MAX_NAMED ? ' and others' : ''}, although their .crc files are there`;
    const hint = 'add the missing files; to use only those that are there, remove the hidden .crc files';
    throw missingData(field, folder, hint, problem);
  }
}
