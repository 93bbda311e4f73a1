import { basename, dirname, join } from 'node:path';
import { formatCount, formatList } from '../../../src/support/format.ts';
import type { SetFile } from '../discovery/file-sets.ts';
import type { Folder, FoundFile } from '../discovery/folder-tree.ts';
import { missingData } from '../read-file.ts';
import { SPLITS, tableName } from '../tables/table-files.ts';
import { partitionFolders } from './partitions.ts';

/** Matches "train-00000-of-00002", with the hash that older Hugging Face uploads append. */
const COUNTED = /^(.*?)[-_.]?(\d+)[-_]of[-_](\d+)(?:-[0-9a-f]+)?$/is;
/** Each pattern captures the name that the shards of one table share. */
const NUMBERED = [
  COUNTED,
  // Spark, Dask and Arrow: "part-00000-UUID.snappy", "part.0". Also "train_shard_3".
  /^(|.*?(?=[-_.]))[-_.]?(?:part|shard|chunk)[-_.]?\d+(?:[-_.].*)?$/is,
  // "train-1", "wiki.test.02".
  new RegExp(`^((?:.*[-_. ])?(?:${SPLITS}))[-_.]?\\d+$`, 'is'),
  // pandas: "UUID-0".
  /^()[0-9a-f]{32}-\d+$/,
  // "0000", "000_00001", "data_0".
  /^()(?:0[\d_]*|\d{1,3}|data_\d{1,3})$/,
  // "wiki_00", but not "sales_2024".
  /^(.*?)[-_.](?:0\d+|\d{5,})$/s,
];
/** Dask writes a file for every partition, and counts them from 0. */
const DASK_PART = /^part\.\d+\./;
/** The number of missing shards that an error names. */
const MAX_NAMED = 8;
const SPLIT_FOLDER = new RegExp(`^(?:partial-|split=)?(${SPLITS})(?:\\.[a-z]+)?$`, 'i');
const SPLIT_SUFFIX = new RegExp(`(?:^|[-_. ])(?:${SPLITS})(?:[-_. ](?:set|data))?$`, 'i');

/**
 * Replaces the shards of each table with one entry that has the table's name. For example,
 * `train-00000-of-00002.parquet` and `train/0000.parquet` both belong to `train.parquet`. Other files are unchanged.
 */
export function joinShards(files: readonly FoundFile[]): SetFile[] {
  const joined: SetFile[] = [];
  const tables = new Map<string, string[]>();
  for (const file of files) {
    const table = tableOf(file);
    if (table === null) {
      joined.push(file);
      continue;
    }
    const key = join(table.folder.path, table.name);
    if (!tables.has(key)) {
      tables.set(key, []);
      joined.push({ ...table, shards: tables.get(key)! });
    }
    tables.get(key)!.push(join(file.folder.path, file.name));
  }
  for (const shards of tables.values()) shards.sort((a, b) => (sortKey(a) < sortKey(b) ? -1 : 1));
  return joined;
}

/** Throws DATA_MISSING if the names of a table's shards imply that there are others. */
export function requireAllShards(field: string, shards: readonly string[]): void {
  const numbered = shards.flatMap((path) => {
    // A partition has a file only from those tasks that had rows for it.
    if (partitionFolders(path).some((folder) => !SPLIT_FOLDER.test(basename(folder)))) return [];
    const stem = tableName(basename(path))?.stem ?? '';
    const [, prefix, digits, total] = COUNTED.exec(stem) ?? /^(.*?)(\d+)$/s.exec(stem) ?? [];
    return digits === undefined ? [] : [{ path, series: join(dirname(path), `${prefix} ${total}`), digits, total }];
  });
  for (const series of Map.groupBy(numbered, ({ series }) => series).values()) {
    const [{ path, digits, total }] = series as [(typeof series)[number]];
    const numbers = new Set(series.map(({ digits }) => Number(digits)));
    const last = Math.max(...numbers);
    const isFromDask = DASK_PART.test(basename(path));
    const first = isFromDask || numbers.has(0) || (total !== undefined && last < Number(total)) ? 0 : 1;
    const count = total === undefined ? last + 1 - first : Number(total);
    // Without a total, only a few gaps suggest lost shards. Other numbers are IDs or dates.
    const mayBeIds = total === undefined && !isFromDask && (!numbers.has(first) || count >= 2 * numbers.size);
    if (count <= numbers.size || mayBeIds) continue;
    const nameOf = (number: number) =>
      basename(path).replace(
        total === undefined ? /\d+(?=\D*$)/ : /\d+(?=[-_]of[-_]\d)/i,
        String(number).padStart(digits.length, '0'),
      );
    const missing: string[] = [];
    for (let number = first; missing.length < Math.min(MAX_NAMED, count - numbers.size); number++) {
      if (!numbers.has(number)) missing.push(nameOf(number));
    }
    const others = count - numbers.size > missing.length ? ' and others' : '';
    const problem = `has only ${formatCount(numbers.size)} of ${formatCount(count)} shards, and lacks ${formatList(missing)}${others}`;
    const hint =
      'add the missing files; to use only those that are there, name them like train-1, train-2 and so on, without gaps';
    throw missingData(field, dirname(path), hint, problem);
  }
}

/** Returns a note if the user has named one shard of several. */
export function missingShardsNote(shards: readonly string[]): string[] {
  const [first] = shards;
  const total = Number(COUNTED.exec(tableName(basename(first ?? ''))?.stem ?? '')?.[3] ?? 0);
  if (total <= shards.length) return [];
  return [
    `found only ${shards.length} of ${total} shards (${first}); give the path of a folder that holds all of them`,
  ];
}

function tableOf(file: FoundFile): { folder: Folder; name: string } | null {
  const parts = tableName(file.name);
  if (parts === null) return null;
  let { folder } = file;
  let partitionSplit: string | undefined;
  for (const partition of partitionFolders(join(folder.path, file.name))) {
    const split = SPLIT_FOLDER.exec(basename(partition))?.[1];
    if (folder.parent === null || (split === undefined && basename(partition).startsWith('split='))) break;
    partitionSplit ??= split;
    folder = folder.parent;
  }
  if (partitionSplit !== undefined) return { folder, name: `${partitionSplit}.${parts.extension}` };
  const shared = NUMBERED.map((pattern) => pattern.exec(parts.stem)?.[1]).find((stem) => stem !== undefined);
  const split = SPLIT_FOLDER.exec(basename(folder.path))?.[1];
  if (folder.parent !== null && split !== undefined && !SPLIT_SUFFIX.test(shared ?? parts.stem)) {
    // An image folder keeps its captions in "train/metadata.jsonl", which is not a split of a table.
    return parts.stem === 'metadata' ? null : { folder: folder.parent, name: `${split}.${parts.extension}` };
  }
  return shared === undefined ? null : { folder, name: `${shared || 'train'}.${parts.extension}` };
}

/** Orders "part-2" before "part-10", whatever the locale. */
function sortKey(path: string): string {
  return path.replace(/\d+/g, (digits) => digits.padStart(12, '0'));
}
