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
  /** Those of `names` that the file declares to be its row index. They identify rows, and are never inputs or the target. */
  readonly indexColumns?: readonly string[];
  /** Columns that hold images. They are not among `names`. */
  readonly imageColumns?: readonly string[];
  /** What was understood that may have been meant otherwise. */
  readonly notes: readonly string[];
  /** Gives rows in order, from the first one on, and reads no further than is needed. Throws DATA_CORRUPT. */
  read(take: RowTaker): Promise<void>;
}
