import Papa from 'papaparse';
import type { MurmurError } from '../../support/errors.ts';
import { isMissingNumber } from './cells.ts';
import { unreadable } from './table-errors.ts';

/** How the text of a table is parted. */
export interface Marks {
  readonly separator: string;
  readonly newline: '\n' | '\r';
}

export interface ParsedRows {
  readonly rows: string[][];
  /** Where the next row begins. */
  readonly end: number;
  /** The first quote that does not fit: the row that it is in, and its place in the text. */
  readonly misfit: { readonly row: number; readonly index: number } | null;
}

/** The rows at the beginning of a text. Unless this is the `whole` of a table, its last row may go on and is left. */
export function parseRows(text: string, { separator, newline }: Marks, whole: boolean): ParsedRows {
  const { data, meta, errors } = new Papa.Parser({ delimiter: separator, newline }).parse(text, 0, !whole);
  const rows = data as string[][];
  if (newline === '\n') for (const row of rows) withoutReturn(row);
  return { rows, end: meta.cursor, misfit: (errors as ParsedRows['misfit'][])[0] ?? null };
}

/** Windows ends lines with two characters. */
function withoutReturn(row: string[]): void {
  const last = row.at(-1)!;
  if (last.endsWith('\r')) row[row.length - 1] = last.slice(0, -1);
}

export function misquoted(file: string, line: number): MurmurError {
  const hint = 'write a quote within quotes twice, and close each cell that begins with one';
  return unreadable(file, `line ${line}`, 'has a quote that does not fit', hint);
}

/** Whether a row says nothing: it is empty, or a line of dashes. */
export function isBlank(row: readonly string[]): boolean {
  return row.every((cell) => isMissingNumber(cell.trim()));
}

/** A row in a table's width: separators behind its last cell are too many in some files. Null where it has another one. */
export function fitted(row: string[], width: number): string[] | null {
  if (row.length === width) return row;
  return row.length > width && isBlank(row.slice(width)) ? row.slice(0, width) : null;
}
