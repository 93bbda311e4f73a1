import { unreadable } from '../read-file.ts';
import { addToBuckets } from './category-hash.ts';
import { isMissing } from './cells.ts';
import type { Column } from './column.ts';
import { columnFinder } from './column-types.ts';
import { type FileColumns, requireNumbers } from './infer-format.ts';
import { folded, normalized } from './spellings.ts';
import { clipLimit, clipped } from './spread.ts';
import {
  type CategoryColumn,
  type HashedColumn,
  type NumberColumn,
  type PreparedColumn,
  type TablePreparation,
  widthOf,
} from './table-preparation.ts';

/** Writes one row of a table as model inputs. */
export type RowWriter = (row: number, into: Float32Array, offset: number) => void;

/** Returns the total number of model inputs. */
export function inputsOf({ columns }: TablePreparation): number {
  return columns.reduce((sum, column) => sum + widthOf(column), 0);
}

/**
 * Returns a function that preprocesses rows in the same way as the training rows. Columns are matched by name, and
 * extra columns are ignored.
 *
 * @throws DATA_CORRUPT if a column is missing, or if a numeric column holds only text
 */
export function rowWriter(table: FileColumns, { columns }: TablePreparation): RowWriter {
  const find = columnFinder(table.columns);
  let width = 0;
  const writers = columns.map((column) => {
    const write = columnWriter(table, find(column.name), column);
    const at = width;
    width += widthOf(column);
    return { write, at };
  });
  return (row, into, offset) => {
    into.fill(0, offset, offset + width);
    for (const { write, at } of writers) write(row, into, offset + at);
  };
}

function columnWriter(table: FileColumns, column: Column | null, prepared: PreparedColumn): RowWriter {
  if (column === null) {
    const names = table.columns.map(({ name }) => name).join(', ');
    const shown = names.length > 200 ? `${names.slice(0, 200)} ...` : names;
    const problem = `the column ${prepared.name} is missing (found ${shown})`;
    throw unreadable(table.file, 'columns', problem, 'include every column that the model was trained on');
  }
  if (prepared.kind === 'hashed') return hashedWriter(column, prepared);
  return prepared.kind === 'number' ? numberWriter(table, column, prepared) : categoryWriter(column, prepared);
}

function numberWriter(table: FileColumns, column: Column, prepared: NumberColumn): RowWriter {
  const { mean, deviation, missing } = prepared;
  const limit = clipLimit(prepared.maxDeviations);
  const format = requireNumbers(column, table);
  const numberIn = format === null ? () => Number.NaN : column.numbers(format);
  return (row, into, offset) => {
    const value = numberIn(row);
    if (!Number.isNaN(value)) into[offset] = clipped((value - mean) / deviation, limit);
    else if (missing) into[offset + 1] = 1;
  };
}

function hashedWriter(column: Column, { hashes, buckets, caseSensitive, missing }: HashedColumn): RowWriter {
  const hashIn = column.hashes(caseSensitive);
  const places = new Map(hashes.map((hash, at) => [hash, at]));
  return (row, into, offset) => {
    const hash = hashIn(row);
    if (hash === null) {
      if (missing) into[offset + hashes.length + buckets] = 1;
    } else if (places.has(hash)) into[offset + places.get(hash)!] = 1;
    else if (buckets > 0) addToBuckets(hash, buckets, into, offset + hashes.length);
  };
}

function categoryWriter(column: Column, prepared: CategoryColumn): RowWriter {
  const placeIn = categoryReader(column, prepared);
  return (row, into, offset) => {
    const place = placeIn(row);
    if (place >= 0) into[offset + place] = 1;
  };
}

/**
 * Returns a function that gives the index of a row's one-hot input, or -1 for a category that was not seen in training.
 */
export function categoryReader(column: Column, { values, missing }: CategoryColumn): (row: number) => number {
  const placeOf = textFinder(values);
  const inputOf = (text: string) => (isMissing(text) ? (missing ? values.length : -1) : placeOf(text));
  return column.format === null ? column.codes(({ text }) => inputOf(text)) : (row) => inputOf(column.cellAt(row));
}

/**
 * Increasingly loose keys for comparing strings. The last one handles spreadsheets, which turn 02139 into 2139, and
 * pandas, which turns 1 into 1.0.
 */
const TEXT_KEYS: readonly ((text: string) => string)[] = [
  (text) => text,
  (text) => text.toLowerCase(),
  normalized,
  folded,
  (text) => /^0*(\d+?)(\.0+)?$/.exec(text.length > 64 ? '' : text)?.[1] ?? text,
];

/**
 * Returns a function that finds the index of a text in `values`, or -1. Another spelling matches if it fits only one
 * value.
 */
export function textFinder(values: readonly string[]): (text: string) => number {
  const indexes: Map<string, number>[] = [];
  const indexBy = (keyOf: (text: string) => string) => {
    const index = new Map<string, number>();
    for (const [at, value] of values.entries()) index.set(keyOf(value), index.has(keyOf(value)) ? -1 : at);
    return index;
  };
  return (text) => {
    for (const [level, keyOf] of TEXT_KEYS.entries()) {
      indexes[level] ??= indexBy(keyOf);
      const at = indexes[level].get(keyOf(text)) ?? -1;
      if (at >= 0) return at;
    }
    return -1;
  };
}
