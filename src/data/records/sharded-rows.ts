import { basename } from 'node:path';
import type { Disk } from '../../support/disk.ts';
import { openRows } from '../tables/open-rows.ts';
import { unreadable } from '../tables/table-errors.ts';
import type { TableRows } from '../tables/table-rows.ts';
import { JSON_NAME, openExisting } from './open-records.ts';

/**
 * Opens several files as one table. Each shard is opened when its rows are needed, and its columns are matched by name.
 *
 * @throws DATA_MISSING, DATA_CORRUPT
 */
export async function openShards(disk: Disk, paths: readonly string[]): Promise<TableRows> {
  const open = async (path: string) => openRows(await openExisting(disk, path));
  const first = await open(paths[0]!);
  if (paths.length === 1) return first;
  const expected = dataColumns(first);
  const laterNotes = new Set<string>();
  return {
    ...first,
    get notes() {
      return [
        ...new Set([...first.notes, ...laterNotes]),
        `${paths.length} shards are read as one table, starting with ${paths[0]}`,
      ];
    },
    async read(take, options) {
      let wantsMore = true;
      for (const path of paths) {
        const shard = path === paths[0] ? first : await open(path);
        requireSameColumns(path, dataColumns(shard), paths[0]!, expected);
        const select = selector(shard, first.names);
        const suffix = shard === first ? '' : ` of ${basename(path)}`;
        await shard.read((cells, place) => {
          wantsMore = take(select(cells), place + suffix);
          return wantsMore;
        }, options);
        for (const note of shard.notes) laterNotes.add(note);
        if (!wantsMore) return;
      }
    },
  };
}

function dataColumns({ names, indexColumns = [] }: TableRows): string[] {
  return names.filter((_, at) => !indexColumns.includes(at));
}

/** Picks the named cells out of a shard's row. */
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
  const problem = `the column ${extra ?? absent} is in only one of this file and ${first}`;
  throw unreadable(path, 'columns', problem, 'give all shards the same columns, or use a single file');
}
