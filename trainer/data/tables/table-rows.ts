import type { DataLoss } from '../data-loss.ts';
import { unreadable } from '../read-file.ts';

/** The most columns that a table may have. */
export const MAX_COLUMNS = 2 ** 15;

export function tooWide(file: string): Error {
  const hint = 'keep fewer columns, or save the values as arrays with numpy.savez';
  return unreadable(file, 'columns', `the table has more than ${MAX_COLUMNS} columns`, hint);
}

/** Receives a row and its location for error messages, and its file if the table has several. Returns false to stop reading. */
export type RowTaker = (cells: readonly string[], place: string, shard?: string) => boolean;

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
  /** Passes each row to `take` in order, until `take` returns false. Throws DATA_CORRUPT. */
  read(take: RowTaker, options?: ReadOptions): Promise<void>;
}

export interface ReadOptions {
  /**
   * Whether to include rows whose cells are all missing, so that row numbers match the file. Empty lines are always
   * skipped.
   */
  readonly keepBlankRows?: boolean;
}

/** Returns a table whose rows have passed through `convert`. If that adds columns, the caller has to name them. */
export function mapRows(rows: TableRows, convert: (cells: readonly string[]) => string[]): TableRows {
  return {
    ...rows,
    head: rows.head.map(convert),
    get notes() {
      return rows.notes;
    },
    get losses() {
      return rows.losses ?? [];
    },
    read: (take, options) => rows.read((cells, place, shard) => take(convert(cells), place, shard), options),
  };
}

/** Rewrites the cells of the columns that have a converter. */
export function withConvertedCells(
  rows: TableRows,
  converters: readonly (((text: string) => string) | undefined)[],
): TableRows {
  if (converters.every((each) => each === undefined)) return rows;
  return mapRows(rows, (cells) => cells.map((text, at) => converters[at]?.(text) ?? text));
}
