import { unreadable } from './table-errors.ts';

/** The most columns that a table may have. */
export const MAX_COLUMNS = 2 ** 15;

export function tooWide(file: string): Error {
  const hint = 'keep fewer columns, or save the values as arrays with numpy.savez';
  return unreadable(file, 'columns', `are more than the limit of ${MAX_COLUMNS}`, hint);
}

/** Takes a row, whose place the errors name; false where it wants no more. */
export type RowTaker = (cells: readonly string[], place: string) => boolean;

/** A table's rows as texts, whatever file they come from. */
export interface TableRows {
  readonly names: readonly string[];
  /** Whether the names are the file's own, and not the columns' numbers. */
  readonly headed: boolean;
  /** Some of the first rows. */
  readonly head: readonly (readonly string[])[];
  /** What stands between cells, where that is a mark that a number may have, too. */
  readonly separator: string | null;
  /** The positions in `names` of the row index that pandas or R saved. It identifies rows, and is no data. */
  readonly indexColumns?: readonly number[];
  /** The names of each Hugging Face `ClassLabel` column, in the order of their indices. Its cells hold the names. */
  readonly classNames?: ReadonlyMap<string, readonly string[]>;
  /** Columns that hold images. They are not among `names`. */
  readonly imageColumns?: readonly string[];
  /** What was understood that may have been meant otherwise. */
  readonly notes: readonly string[];
  /** Gives rows in order, from the first one on, and reads no further than is needed. Throws DATA_CORRUPT. */
  read(take: RowTaker, options?: ReadOptions): Promise<void>;
}

export interface ReadOptions {
  /** Whether rows whose cells are all missing are given too, so that row numbers match the file. Empty lines never are. */
  readonly keepBlankRows?: boolean;
}
