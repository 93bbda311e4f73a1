import { dirname, relative } from 'node:path';
import type { Disk, LargeFile } from '../../../src/system/disk.ts';
import type { DataLoss } from '../data-loss.ts';
import { openExisting, unreadable } from '../read-file.ts';
import { JSON_NAME, openRecords } from '../records/open-records.ts';
import { withPartitionColumns } from '../records/partitions.ts';
import { recordRows } from '../records/record-rows.ts';
import type { TableRows } from './table-rows.ts';

/** Opens a CSV, Parquet, JSON or .xlsx file. The format is detected from the content. Throws DATA_CORRUPT. */
export async function openRows(file: LargeFile): Promise<TableRows> {
  const records = await openRecords(file);
  if (records !== null) return recordRows(records);
  const begin = String.fromCharCode(...file.read(0, Math.min(4, file.size)));
  // The parsers are imported lazily, so that peers with other kinds of data start faster.
  if (begin === 'PK\u0003\u0004') return (await import('../records/xlsx.ts')).openWorkbook(file);
  if (begin === '\u00d0\u00cf\u0011\u00e0') {
    const problem = 'the file is an .xls workbook or is password-protected';
    throw unreadable(file.path, 'content', problem, 'save the sheet as CSV, or as .xlsx without a password');
  }
  return (await import('./csv.ts')).openText(file);
}

/** Opens the table at a path. Throws DATA_MISSING, DATA_CORRUPT. */
export async function openFile(disk: Disk, path: string): Promise<TableRows> {
  return withPartitionColumns(path, await openRows(await openExisting(disk, path)));
}

/**
 * Opens several files as one table. Each shard is opened when its rows are needed, and its columns are matched by name.
 *
 * @throws DATA_MISSING, DATA_CORRUPT
 */
export async function openShards(disk: Disk, paths: readonly string[]): Promise<TableRows> {
  const first = await openFile(disk, paths[0]!);
  if (paths.length === 1) return first;
  const expected = dataColumns(first);
  const laterNotes = new Set<string>();
  const losses = new Map<string, readonly DataLoss[]>();
  let total = 0;
  return {
    ...first,
    get notes() {
      return [
        ...new Set([...first.notes, ...laterNotes]),
        `${paths.length} shards are read as one table, starting with ${paths[0]}`,
      ];
    },
    get losses() {
      const all = [...losses.values()].flat();
      return all.map((loss) => (loss.unit === 'row' ? { ...loss, total: Math.max(total, loss.total) } : loss));
    },
    async read(take, options) {
      let wantsMore = true;
      total = 0;
      for (const path of paths) {
        const shard = path === paths[0] ? first : await openFile(disk, path);
        requireSameColumns(path, dataColumns(shard), paths[0]!, expected);
        const select = selector(shard, first.names);
        const suffix = shard === first ? '' : ` of ${relative(dirname(paths[0]!), path)}`;
        await shard.read((cells, place) => {
          total++;
          wantsMore = take(select(cells), place + suffix, path);
          return wantsMore;
        }, options);
        for (const note of shard.notes) laterNotes.add(note);
        // All shards have the same columns.
        losses.set(
          path,
          (shard.losses ?? []).filter(({ unit }) => shard === first || unit !== 'column'),
        );
        if (!wantsMore) return;
      }
    },
  };
}

function dataColumns({ names, indexColumns = [] }: TableRows): string[] {
  return names.filter((_, at) => !indexColumns.includes(at));
}

/** Picks the named cells out of a shard's row. Those that it lacks are empty. */
function selector(shard: TableRows, names: readonly string[]): (cells: readonly string[]) => string[] {
  const positions = new Map(shard.names.map((name, at) => [name, at]));
  const picked = names.map((name) => positions.get(name) ?? -1);
  return (cells) => picked.map((at) => cells[at] ?? '');
}

function requireSameColumns(path: string, names: readonly string[], first: string, expected: readonly string[]): void {
  const present = new Set(names);
  const known = new Set(expected);
  const extra = names.find((name) => !known.has(name));
  // JSON omits the keys of missing values.
  const absent = JSON_NAME.test(path) ? undefined : expected.find((name) => !present.has(name));
  if (extra === undefined && absent === undefined) return;
  const problem = `this file and ${first} have different columns: only one has ${extra ?? absent}`;
  throw unreadable(path, 'columns', problem, 'give all shards the same columns, or use a single file');
}
