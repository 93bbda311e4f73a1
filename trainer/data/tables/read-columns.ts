import { unreadable } from '../read-file.ts';
import { isMissing } from './cells.ts';
import { Column, type ColumnContext } from './column.ts';
import { type FileColumns, storageFormat, unambiguousFormat } from './infer-format.ts';
import { MAX_TEXT_LENGTH } from './table-preparation.ts';
import type { TableRows } from './table-rows.ts';

/** Stores the location of each row in its file, such as "line 12". Consecutive line numbers are run-length encoded. */
class RowPlaces {
  readonly #runs: { row: number; prefix: string; first: number; suffix: string }[] = [];
  #count = 0;

  push(place: string): void {
    const row = this.#count++;
    if (this.#runs.length > 0 && this.#format(this.#runs.length - 1, row) === place) return;
    const [, prefix = place, digits, suffix = ''] = /^(.*\b(?:line|row) )(\d+)(.*)$/s.exec(place) ?? [];
    this.#runs.push({ row, prefix, first: Number(digits), suffix });
  }

  at(row: number): string {
    let low = 0;
    let high = this.#runs.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#runs[middle]!.row <= row) low = middle;
      else high = middle - 1;
    }
    return this.#format(low, row);
  }

  #format(run: number, row: number): string {
    const { row: start, prefix, first, suffix } = this.#runs[run]!;
    return Number.isNaN(first) ? prefix : `${prefix}${first + row - start}${suffix}`;
  }
}

/** Tables with more columns store numbers compactly. */
const WIDE_COLUMNS = 256;

export type Part = 'train' | 'test';

/** Which rows to read, and which split each belongs to. */
export interface RowPlan {
  /** The index of the target column. Rows without a target are skipped. If null, all rows are read. */
  readonly target: number | null;
  /** The number of rows to read for each split. Null means all rows. */
  readonly wanted: Readonly<Record<Part, number | null>>;
  /** Returns the split of the next row that has a target. */
  next(): Part;
}

export interface ReadColumns extends FileColumns {
  readonly rows: Readonly<Record<Part, Uint32Array>>;
  /** The number of rows that were skipped because they have no target. */
  readonly withoutTarget: number;
}

/** Reads the requested rows into columns, and stops as soon as it has enough rows. Throws DATA_CORRUPT. */
export async function readColumns(
  file: string,
  { names, separator, indexColumns, read }: TableRows,
  { target, wanted, next }: RowPlan,
): Promise<ReadColumns> {
  requireStorable(file, names);
  const columns: Column[] = [];
  const table: FileColumns = { file, columns, separator };
  const places = new RowPlaces();
  const context: ColumnContext = {
    inferFormat: (column) => storageFormat(column, table),
    unambiguousFormat,
    placeOf: (row) => places.at(row),
  };
  const indexes = new Set(indexColumns);
  for (const [at, name] of names.entries()) {
    const isCompact = names.length > WIDE_COLUMNS && at !== target;
    columns.push(new Column(name, context, { isIndex: indexes.has(at), isCompact }));
  }
  const rows: Record<Part, number[]> = { train: [], test: [] };
  const isFull = (part: Part) => wanted[part] !== null && rows[part].length >= wanted[part];
  let withoutTarget = 0;
  let count = 0;
  await read((cells, place) => {
    if (target !== null && isMissing(cells[target]!.trim())) {
      withoutTarget++;
      return true;
    }
    const part = next();
    if (isFull(part)) return !isFull('train') || !isFull('test');
    rows[part].push(count++);
    places.push(place);
    for (let at = 0; at < columns.length; at++) columns[at]!.append(cells[at]!, place);
    return !isFull('train') || !isFull('test');
  });
  return { ...table, rows: { train: Uint32Array.from(rows.train), test: Uint32Array.from(rows.test) }, withoutTarget };
}

function requireStorable(file: string, names: readonly string[]): void {
  const long = names.findIndex(({ length }) => length > MAX_TEXT_LENGTH);
  if (long >= 0) {
    throw unreadable(file, `column ${long + 1}`, `the name is longer than ${MAX_TEXT_LENGTH} characters`, 'shorten it');
  }
}
