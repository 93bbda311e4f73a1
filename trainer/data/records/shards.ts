import { basename, join } from 'node:path';
import type { SetFile } from '../discovery/file-sets.ts';
import type { Folder, FoundFile } from '../discovery/folder-tree.ts';
import { SPLITS, tableName } from '../tables/table-files.ts';

/** Matches "train-00000-of-00002", with the hash that older Hugging Face uploads append. */
const COUNTED = /^(.*?)[-_.]?(\d+)[-_]of[-_](\d+)(?:-[0-9a-f]+)?$/is;
/** Each pattern captures the name that the shards of one table share. */
const NUMBERED = [
  COUNTED,
  // Spark, Dask and Arrow: "part-00000-UUID.snappy", "part.0". Also "train_shard_3".
  /^(|.*?(?=[-_.]))[-_.]?(?:part|shard|chunk)[-_.]?\d+(?:[-_.].*)?$/is,
  // "train-1", "wiki.test.02".
  new RegExp(`^((?:.*[-_. ])?(?:${SPLITS}))[-_.]?\\d+$`, 'is'),
  // "0000", "000_00001", "data_0".
  /^()(?:0[\d_]*|\d{1,3}|data_\d{1,3})$/,
  // "wiki_00", but not "sales_2024".
  /^(.*?)[-_.](?:0\d+|\d{5,})$/s,
];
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

/** Returns a note if the shard names imply that there are more shards than were found. */
export function missingShardsNote(shards: readonly string[]): string[] {
  const [first] = shards;
  const total = Number(COUNTED.exec(tableName(basename(first ?? ''))?.stem ?? '')?.[3] ?? 0);
  if (total <= shards.length) return [];
  return [
    `found only ${shards.length} of ${total} shards (${first}); give the path of a folder that holds all of them`,
  ];
}

function tableOf({ folder, name }: FoundFile): { folder: Folder; name: string } | null {
  const parts = tableName(name);
  if (parts === null) return null;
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
