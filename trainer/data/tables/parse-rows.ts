import type { MurmurError } from '../../../src/support/errors.ts';
import { unreadable } from '../read-file.ts';
import { isMissing, isMissingNumber } from './cells.ts';
import { type Delimiters, RowSplitter } from './row-splitter.ts';

export interface ParsedRows extends Pick<RowSplitter, 'badQuote'> {
  readonly rows: string[][];
}

/** Parses the rows in `text`. Unless `whole` is true, the last row may be incomplete and is left unparsed. */
export function parseRows(text: string, delimiters: Delimiters, whole: boolean): ParsedRows {
  const splitter = new RowSplitter(delimiters);
  splitter.split(text, whole);
  return {
    rows: Array.from({ length: splitter.count }, (_, row) => splitter.cellsIn(row)),
    badQuote: splitter.badQuote,
  };
}

export function misquoted(file: string, line: number): MurmurError {
  const hint = 'close every quoted cell, and write a quote inside a quoted cell as ""';
  return unreadable(file, `line ${line}`, 'a quote is misplaced or never closed', hint);
}

/** Whether every cell of a row is empty or a placeholder, such as a dash. */
export function isBlank(row: readonly string[]): boolean {
  return row.every((cell) => isMissingNumber(cell.trim()));
}

/** Whether a row is blank and has no word such as "none" or "unknown", which can be a category or a class. */
export function holdsNoData(row: readonly string[]): boolean {
  return isBlank(row) && row.every((cell) => isMissing(cell.trim()) || !/[a-z]/i.test(cell));
}

/**
 * Returns the row with exactly `width` cells, dropping blank trailing cells. Returns null if the row has another width.
 */
export function fitted(row: string[], width: number): string[] | null {
  if (row.length === width) return row;
  return row.length > width && isBlank(row.slice(width)) ? row.slice(0, width) : null;
}
