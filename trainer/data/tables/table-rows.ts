import type { DataLoss } from '../data-loss.ts';
import { unreadable } from '../read-file.ts';
import type { CellFormat } from './cells.ts';

/** The most columns that a table may have. */
export const MAX_COLUMNS = 2 ** 15;

export function tooWide(file: string): Error {
  const hint = 'keep fewer columns, or save the values as arrays with numpy.savez';
  return unreadable(file, 'columns', `the table has more than ${MAX_COLUMNS} columns`, hint);
}

/** Receives a row and its location for error messages, and its file if the table has several. Returns false to stop reading. */
export type RowTaker = (cells: readonly string[], place: string, shard?: string) => boolean;

/** One column of a batch. A cell means what its text says, and the other methods only save creating that text. */
export interface Cells {
  textAt(row: number): string;
  /** Returns the cell's text, or a number that `String` turns into it. */
  keyAt(row: number): string | number;
  /** Writes what `parseCell` makes of each row's trimmed text, or NaN where the caller has to parse it. */
  readNumbers(rows: Uint32Array, format: CellFormat, into: Float64Array): void;
}

/** Rows of a table, by column. It is valid only until its taker returns. */
export interface RowBatch {
  readonly columns: readonly Cells[];
  /** The positions of the rows in `columns`, in ascending order. */
  readonly rows: Uint32Array;
  /** The rows' file, if the table has several. */
  readonly shard?: string | undefined;
  /** Returns a row's location for error messages, such as "line 12". */
  placeOf(row: number): string;
}

/** Returns false to stop reading. */
export type BatchTaker = (batch: RowBatch) => boolean;

export type BatchReader = (take: BatchTaker, options?: ReadOptions) => Promise<void>;

/** The rows of a table as strings, independent of the file format. */
export interface TableRows {
  readonly names: readonly string[];
  /** Whether the names come from a header. If false, they are column numbers. */
  readonly headed: boolean;
  /** The first few rows. */
  readonly head: readonly (readonly string[])[];
  /** The cell delimiter of a text file, or null for other formats. It helps to infer the decimal separator. */
  readonly separator: string | null;
  /** The positions in `names` of a row index that pandas or R saved. These columns are not used as inputs. */
  readonly indexColumns?: readonly number[];
  /** The class names of each Hugging Face `ClassLabel` column, in index order. The cells hold names, not indices. */
  readonly classNames?: ReadonlyMap<string, readonly string[]>;
  /** Columns whose type is string, in a format that has real nulls. */
  readonly stringColumns?: readonly string[];
  /** The units per second of each column whose integers are durations or times of day. */
  readonly timeUnits?: ReadonlyMap<string, number>;
  /** Columns that hold lists or records. They are not among `names`. */
  readonly nested?: { readonly names: readonly string[]; firstValues(name: string): Promise<unknown[]> };
  /** Columns that hold images. They are not among `names`. */
  readonly imageColumns?: readonly string[];
  /** Notes on what the reader guessed or skipped, for the user to check. */
  readonly notes: readonly string[];
  /** The rows, columns and sheets that the reader leaves out. Some are known only once all rows have been read. */
  readonly losses?: readonly DataLoss[];
  readonly read: RowReader;
}

export interface RowReader {
  /** Passes each row to `take` in order, until `take` returns false. Throws DATA_CORRUPT. */
  (take: RowTaker, options?: ReadOptions): Promise<void>;
  /** Reads the same rows much faster. It belongs to the function, so that whatever replaces one replaces both. */
  readonly inBatches?: BatchReader;
}

export interface ReadOptions {
  /**
   * Whether to include rows whose cells are all missing, so that row numbers match the file. Empty lines are always
   * skipped.
   */
  readonly keepBlankRows?: boolean;
}
