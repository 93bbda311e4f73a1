import { basename, dirname } from 'node:path';
import { unescape as percentDecoded } from 'node:querystring';
import { mapRows, type TableRows } from '../tables/table-rows.ts';

/** A folder of a Hive-partitioned table. Its name holds a column that the files below it omit. */
const PARTITION = /^([^=]+)=(.*)$/s;
/** How Spark, Dask, Arrow, Polars and DuckDB name the files. Those with other names may be copies of one table. */
const PART = /^(part[-_.]\d|[0-9a-f]{32}-\d+\.|data_\d+\.|0[\d_]*\.)/i;
const NULL_VALUE = '__HIVE_DEFAULT_PARTITION__';

/** Returns the `key=value` folders that hold a part of a table, from the innermost outward. */
export function partitionFolders(file: string): string[] {
  if (!PART.test(basename(file))) return [];
  const folders: string[] = [];
  for (let folder = dirname(file); PARTITION.test(basename(folder)); folder = dirname(folder)) folders.push(folder);
  return folders;
}

/** Adds the columns that are in the names of a file's folders. They come first, because the last is the default target. */
export function withPartitionColumns(file: string, rows: TableRows): TableRows {
  const values = new Map<string, string>();
  for (const folder of partitionFolders(file).reverse()) {
    const [key, value] = PARTITION.exec(basename(folder))!
      .slice(1)
      .map((text) => percentDecoded(text)) as [string, string];
    if (key !== 'split' && !rows.names.includes(key)) values.set(key, value === NULL_VALUE ? '' : value);
  }
  if (values.size === 0) return rows;
  const widened = mapRows(rows, (cells) => [...values.values(), ...cells]);
  return Object.assign(widened, {
    names: [...values.keys(), ...rows.names],
    indexColumns: (rows.indexColumns ?? []).map((at) => at + values.size),
    stringColumns: [...values.keys(), ...(rows.stringColumns ?? [])],
  });
}
