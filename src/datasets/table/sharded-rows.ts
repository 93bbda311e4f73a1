import { basename } from 'node:path';
import type { Disk } from '../../support/disk.ts';
import { JSON_NAME, openExisting } from '../records/open-records.ts';
import { openRows } from './open-rows.ts';
import { unreadable } from './table-errors.ts';
import type { RowTaker, TableRows } from './table-rows.ts';

/**
 * The rows of several files as one table, without its index columns. Each shard is opened when its rows are needed, and its
 * columns are matched by name.
 *
 * @throws DATA_MISSING, DATA_CORRUPT
 */
export async function openShards(disk: Disk, paths: readonly string[]): Promise<TableRows> {
  const open = async (path: string) => openRows(await openExisting(disk, path));
  const first = await open(paths[0]!);
  if (paths.length === 1 && !first.indexColumns?.length) return first;
  const names = dataColumns(first);
  const laterNotes = new Set<string>();
  return {
    ...first,
    names,
    head: first.head.map(selector(first, names)),
    indexColumns: [],
    get notes() {
      return [
        ...new Set([...first.notes, ...laterNotes]),
        ...(paths.length > 1 ? [`${paths.length} shards are read as one table, starting with ${paths[0]}`] : []),
        ...(first.indexColumns ?? []).map((name) => `left out: ${name}: is the index that pandas saved`),
      ];
    },
    async read(take: RowTaker) {
      let wantsMore = true;
      for (const path of paths) {
        const shard = path === paths[0] ? first : await open(path);
        requireSameColumns(path, dataColumns(shard), paths[0]!, names);
        const select = selector(shard, names);
        const suffix = shard === first ? '' : ` of ${basename(path)}`;
        await shard.read((cells, place) => {
          wantsMore = take(select(cells), place + suffix);
          return wantsMore;
        });
        for (const note of shard.notes) laterNotes.add(note);
        if (!wantsMore) return;
      }
    },
  };
}

function dataColumns({ names, indexColumns = [] }: TableRows): string[] {
  return names.filter((name) => !indexColumns.includes(name));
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
  const problem = `differ from those of ${first}: ${extra ?? absent} is in only one of the two`;
  throw unreadable(path, 'columns', problem, 'give all shards the same columns, or name the one file that you mean');
}
