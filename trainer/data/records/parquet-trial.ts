/**
 * On some damaged pages, hyparquet loops forever, and only another thread can stop that. So a worker decodes all rows
 * first. It keeps its values, because a copy would repeat each string of a dictionary for every row.
 */

import { extname } from 'node:path';
import type { FileMetaData, RowGroup } from 'hyparquet';
import { LimitedWorkers } from '../../../src/system/limited-workers.ts';

/** The processor time for a row group. These rates are dozens of times below those of the slowest codec, Brotli. */
const LIMIT = { seconds: 3, bytesPerSecond: 250_000, valuesPerSecond: 50_000 };

/** Rows of one row group, counted from its start. */
export interface GroupRows {
  readonly group: RowGroup;
  readonly columns: readonly string[];
  readonly rowStart: number;
  readonly rowEnd: number;
}

/** Its metadata has only that row group, so that a large footer is not copied for each. */
export interface Trial extends Omit<GroupRows, 'group'> {
  readonly byteLength: number;
  readonly metadata: FileMetaData;
}

const workers = new LimitedWorkers(new URL(`./parquet-worker${extname(import.meta.url)}`, import.meta.url));

/** Throws if decoding these rows fails, or does not end. */
export async function requireDecodable(
  file: { readonly byteLength: number; slice(start: number, end: number): ArrayBuffer },
  { version, schema, metadata_length }: FileMetaData,
  { group, ...rows }: GroupRows,
): Promise<void> {
  const metadata = { version, schema, metadata_length, num_rows: group.num_rows, row_groups: [group] };
  const trial: Trial = { byteLength: file.byteLength, metadata, ...rows };
  const seconds = secondsFor(group, new Set(rows.columns));
  const hasEnded = await workers.run(trial, seconds, (range: [number, number]) => file.slice(...range));
  if (!hasEnded) throw new Error('a page is damaged, so that decoding it never ends');
}

function secondsFor(group: RowGroup, columns: ReadonlySet<string>): number {
  return group.columns.reduce((seconds, { meta_data: chunk }) => {
    if (chunk === undefined || !columns.has(chunk.path_in_schema[0]!)) return seconds;
    const forBytes = Number(chunk.total_uncompressed_size) / LIMIT.bytesPerSecond;
    return seconds + (forBytes + Number(chunk.num_values) / LIMIT.valuesPerSecond || 0);
  }, LIMIT.seconds);
}
