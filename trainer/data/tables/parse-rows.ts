import Papa from 'papaparse';
import type { MurmurError } from '../../../src/support/errors.ts';
import { unreadable } from '../read-file.ts';
import { isMissing, isMissingNumber } from './cells.ts';

/** The cell and line delimiters of a text table. */
export interface Delimiters {
  readonly separator: string;
  readonly newline: '\n' | '\r';
}

export interface ParsedRows {
  readonly rows: string[][];
  /** The offset in the text at which the next row starts. */
  readonly end: number;
  /** The row and text offset of the first malformed quote, if any. */
  readonly badQuote: { readonly row: number; readonly index: number } | null;
}

/** Parses the rows in `text`. Unless `whole` is true, the last row may be incomplete and is left unparsed. */
export function parseRows(text: string, { separator, newline }: Delimiters, whole: boolean): ParsedRows {
  const { data, meta, errors } = new Papa.Parser({ delimiter: separator, newline }).parse(text, 0, !whole);
  const rows = data as string[][];
  if (newline === '\n') for (const row of rows) withoutReturn(row);
  return { rows, end: meta.cursor, badQuote: (errors as ParsedRows['badQuote'][])[0] ?? null };
}

/** Removes the carriage return that a Windows line ending leaves in the last cell. */
function withoutReturn(row: string[]): void {
  const last = row.at(-1)!;
  if (last.endsWith('\r')) row[row.length - 1] = last.slice(0, -1);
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
