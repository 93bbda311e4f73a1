import { unreadable } from '../read-file.ts';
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

export interface ReadColumns extends FileColumns {
  /** The numbers of all rows. */
  readonly rows: Uint32Array;
}

/**
 * Reads all rows into columns. Throws DATA_CORRUPT.
 *
 * @param target the position of a column that may hold classes
 */
export async function readColumns(
  file: string,
  { names, separator, indexColumns, read }: TableRows,
  target?: number,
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
  let count = 0;
  await read((cells, place) => {
    count++;
    places.push(place);
    for (let at = 0; at < columns.length; at++) columns[at]!.append(cells[at]!, place);
    return true;
  });
  return { ...table, rows: new Uint32Array(count).map((_, row) => row) };
}

function requireStorable(file: string, names: readonly string[]): void {
  const long = names.findIndex(({ length }) => length > MAX_TEXT_LENGTH);
  if (long >= 0) {
    throw unreadable(file, `column ${long + 1}`, `the name is longer than ${MAX_TEXT_LENGTH} characters`, 'shorten it');
  }
}
