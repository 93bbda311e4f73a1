import { firstRows } from '../sampling/row-numbers.ts';
import type { CellFormat } from './cells.ts';
import type { BatchReader, BatchTaker, Cells, ReadOptions, RowBatch, RowTaker, TableRows } from './table-rows.ts';

/** The most cells that are collected from single rows for one batch. */
const BATCH_CELLS = 2 ** 16;

/** Returns the `read` function of a table that comes in batches. */
export function rowReader(inBatches: BatchReader): TableRows['read'] {
  const read = (take: RowTaker, options?: ReadOptions) =>
    inBatches(
      (batch) => batch.rows.every((row) => take(cellsIn(batch, row), batch.placeOf(row), batch.shard)),
      options,
    );
  return Object.assign(read, { inBatches });
}

/** Passes the rows of any table to `take` in batches. Throws DATA_CORRUPT. */
export async function readBatches(table: TableRows, take: BatchTaker, options?: ReadOptions): Promise<void> {
  if (table.read.inBatches !== undefined) return table.read.inBatches(take, options);
  const size = Math.ceil(BATCH_CELLS / table.names.length);
  let rows: (readonly string[])[] = [];
  let places: string[] = [];
  let shard: string | undefined;
  const flush = () => {
    const [collected, placed] = [rows, places];
    [rows, places] = [[], []];
    const columns = table.names.map((_, at) => new TextCells(collected, at));
    return (
      placed.length === 0 || take({ columns, rows: firstRows(placed.length), shard, placeOf: (row) => placed[row]! })
    );
  };
  await table.read((cells, place, file) => {
    if ((rows.length === size || file !== shard) && !flush()) return false;
    shard = file;
    rows.push(cells);
    places.push(place);
    return true;
  }, options);
  flush();
}

/** Returns a table with other columns, which `columnsOf` makes of each batch's. Its names and head are the caller's job. */
export function withColumns(rows: TableRows, columnsOf: (columns: readonly Cells[]) => Cells[]): TableRows {
  return {
    ...rows,
    get notes() {
      return rows.notes;
    },
    get losses() {
      return rows.losses ?? [];
    },
    read: rowReader((take, options) =>
      readBatches(rows, (batch) => take({ ...batch, columns: columnsOf(batch.columns) }), options),
    ),
  };
}

/** Rewrites the cells of the columns that have a converter. */
export function withConvertedCells(
  rows: TableRows,
  converters: readonly (((text: string) => string) | undefined)[],
): TableRows {
  if (converters.every((each) => each === undefined)) return rows;
  const convert = (text: string, at: number) => converters[at]?.(text) ?? text;
  const converted = withColumns(rows, (columns) =>
    columns.map((cells, at) => (converters[at] ? computedCells((row) => convert(cells.textAt(row), at)) : cells)),
  );
  return Object.assign(converted, { head: rows.head.map((cells) => cells.map(convert)) });
}

export function computedCells(textAt: (row: number) => string): Cells {
  return { textAt, keyAt: textAt, readNumbers: (_rows, _format, into) => into.fill(Number.NaN) };
}

/** Returns the texts of one row. */
export function cellsIn({ columns }: RowBatch, row: number): string[] {
  return columns.map((cells) => cells.textAt(row));
}

/** One column of rows of strings. A row that is too short has an empty cell. */
export class TextCells implements Cells {
  readonly #rows: readonly (readonly string[])[];
  readonly #column: number;

  constructor(rows: readonly (readonly string[])[], column: number) {
    this.#rows = rows;
    this.#column = column;
  }

  textAt(row: number): string {
    return this.#rows[row]?.[this.#column] ?? '';
  }

  keyAt(row: number): string {
    return this.textAt(row);
  }

  readNumbers(_rows: Uint32Array, _format: CellFormat, into: Float64Array): void {
    into.fill(Number.NaN);
  }
}
