import type { TextEncoding } from '../../../src/support/decode-text.ts';
import type { LargeFile } from '../../../src/system/disk.ts';
import { unreadable } from '../read-file.ts';
import { fileText, tableEncoding } from './file-text.ts';
import { fitted, holdsNoData, misquoted, parseRows } from './parse-rows.ts';
import { detectLayout, headerNotes, type TableLayout } from './table-layout.ts';
import type { RowTaker, TableRows } from './table-rows.ts';

/** The number of characters at the start of a file that are used to detect the table's layout. */
const HEAD_CHARACTERS = 2 ** 18;
/** For a wide table, more characters are read until there are `HEAD_LINES` lines, up to this limit. */
const MAX_HEAD_CHARACTERS = 2 ** 22;
const HEAD_LINES = 8;
/** A row longer than this is assumed to have an unclosed quote. */
const MAX_ROW_CHARACTERS = 2 ** 24;

/** Opens a delimited text file, such as CSV or TSV. Throws DATA_CORRUPT. */
export async function openText(file: LargeFile): Promise<TableRows> {
  const encoding = await tableEncoding(file);
  let text = '';
  let whole = true;
  let size = HEAD_CHARACTERS;
  const hasFewLines = () => text.slice(0, size).split(/[\r\n]+/, HEAD_LINES).length < HEAD_LINES;
  for await (const piece of fileText(file, encoding)) {
    text += piece;
    while (text.length >= size && size < MAX_HEAD_CHARACTERS && hasFewLines()) size *= 2;
    whole = text.length < size;
    if (!whole) break;
  }
  if (text.trim() === '') throw unreadable(file.path, 'content', 'the file is empty', 'check the path');
  const form = detectLayout(file.path, text.slice(0, size), whole);
  const notes = headerNotes(form);
  if (encoding === 'windows-1252') notes.push('the file is not valid Unicode, so it was read as Windows-1252');
  return {
    ...form,
    head: form.rows,
    notes,
    read: (take, options) => readText(file, encoding, form, take, options?.keepBlankRows ?? false),
  };
}

async function readText(
  file: LargeFile,
  encoding: TextEncoding,
  form: TableLayout,
  take: RowTaker,
  keepBlankRows: boolean,
): Promise<void> {
  const { newline, names } = form;
  let rest = '';
  let skip = form.skipped;
  let line = form.start > 0 ? 2 : 1;
  let start = form.start;
  const takeRows = (whole: boolean): boolean => {
    const { rows, end, badQuote } = parseRows(rest, form, whole);
    const isQuoted = rest.includes('"');
    for (const [at, row] of rows.entries()) {
      if (badQuote?.row === at) throw misquoted(file.path, line);
      const place = `line ${line}`;
      line += 1 + (isQuoted ? linesWithin(row, newline) : 0);
      if (skip > 0) skip--;
      else if (!holdsNoData(row)) {
        if (!take(fitted(row, names.length) ?? wrongWidth(file.path, place, row, names), place)) return false;
      } else if (keepBlankRows && row.length > 1) {
        const cells = names.map((_, column) => row[column] ?? '');
        if (!take(cells, place)) return false;
      }
    }
    rest = rest.slice(end);
    if (rest.length > MAX_ROW_CHARACTERS || badQuote !== null) throw misquoted(file.path, line);
    return true;
  };
  for await (const piece of fileText(file, encoding)) {
    rest += piece.slice(start);
    start = 0;
    if (!takeRows(false)) return;
  }
  if (rest !== '') takeRows(true);
}

function linesWithin(row: readonly string[], newline: string): number {
  return row.reduce((sum, cell) => sum + cell.split(newline).length - 1, 0);
}

function wrongWidth(file: string, place: string, row: readonly string[], names: readonly string[]): never {
  const cells = `${row.length} ${row.length === 1 ? 'cell' : 'cells'}`;
  const problem = `this row has ${cells}, but the table has ${names.length} columns`;
  const hint = 'give it one cell per column and quote any cell that contains the delimiter, or delete it';
  throw unreadable(file, place, problem, hint);
}
