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

/** Parses the rows in `text`. Unless `whole` is true, the last row may be incomplete and is left out. */
export function parseRows(text: string, { separator, newline }: Delimiters, whole: boolean): ParsedRows {
  const rows: string[][] = [];
  const ends: number[] = [];
  let badQuote: ParsedRows['badQuote'] = null;
  // Papa Parse skips a byte-order mark without counting it.
  const start = text.startsWith('\ufeff') ? 1 : 0;
  Papa.parse<string[]>(whole ? text : text.slice(0, text.lastIndexOf(newline) + 1), {
    delimiter: separator,
    newline,
    step({ data, errors, meta }) {
      const error = errors.find(({ code }) => whole || code !== 'MissingQuotes');
      if (error !== undefined) badQuote ??= { row: rows.length, index: start + error.index! };
      rows.push(newline === '\n' ? withoutReturn(data) : data);
      ends.push(start + meta.cursor);
    },
  });
  if (!whole) rows.pop();
  return { rows, end: ends[rows.length - 1] ?? 0, badQuote };
}

/** Removes the carriage return that a Windows line ending leaves in the last cell. */
function withoutReturn(row: string[]): string[] {
  const last = row.at(-1)!;
  return last.endsWith('\r') ? row.with(-1, last.slice(0, -1)) : row;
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
