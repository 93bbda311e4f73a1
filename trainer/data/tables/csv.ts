import type { TextEncoding } from '../../../src/support/decode-text.ts';
import type { LargeFile } from '../../../src/system/disk.ts';
import { unreadable } from '../read-file.ts';
import { isMissingNumber } from './cells.ts';
import { DelimitedCells } from './delimited-cells.ts';
import { fileText, tableEncoding } from './file-text.ts';
import { fitted, holdsNoData, misquoted } from './parse-rows.ts';
import { rowReader } from './row-batches.ts';
import { RowSplitter } from './row-splitter.ts';
import { detectLayout, headerNotes, type TableLayout } from './table-layout.ts';
import type { BatchTaker, TableRows } from './table-rows.ts';

/** The number of characters at the start of a file that are used to detect the table's layout. */
const HEAD_CHARACTERS = 2 ** 18;
/** For a wide table, more characters are read until there are `HEAD_LINES` lines, up to this limit. */
const MAX_HEAD_CHARACTERS = 2 ** 22;
const HEAD_LINES = 8;
/** A row longer than this is assumed to have an unclosed quote. */
const MAX_ROW_CHARACTERS = 2 ** 24;
/** A batch is read once per column, so it should stay in the cache, unless that leaves too few rows. */
const BATCH_CHARACTERS = 2 ** 16;
const CHARACTERS_PER_COLUMN = 2 ** 11;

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
    read: rowReader((take, options) => readText(file, encoding, form, take, options?.keepBlankRows ?? false)),
  };
}

async function readText(
  file: LargeFile,
  encoding: TextEncoding,
  form: TableLayout,
  take: BatchTaker,
  keepBlankRows: boolean,
): Promise<void> {
  const { names } = form;
  const splitter = new RowSplitter(form);
  const columns = names.map((_, column) => new DelimitedCells(splitter, column));
  let rest = '';
  let skip = form.skipped;
  let firstLine = form.start > 0 ? 2 : 1;
  let start = form.start;
  const lineOf = (row: number) => firstLine + splitter.linesAbove[row]!;
  const placeOf = (row: number) => `line ${lineOf(row)}`;
  const takeRows = (whole: boolean): boolean => {
    splitter.split(rest, whole);
    const { count, badQuote } = splitter;
    const first = Math.min(skip, count);
    skip -= first;
    const { rows, misfit } = dataRows(splitter, first, names.length, keepBlankRows);
    // The rows above a fault come first, because the taker may want no more.
    if (!take({ columns, rows, placeOf })) return false;
    if (misfit !== null) throw wrongWidth(file.path, placeOf(misfit), splitter.widthOf(misfit), names);
    if (badQuote !== null && badQuote.row < count) throw misquoted(file.path, lineOf(badQuote.row));
    firstLine = lineOf(count);
    rest = rest.slice(splitter.end);
    if (rest.length > MAX_ROW_CHARACTERS) throw misquoted(file.path, firstLine);
    return true;
  };
  for await (const piece of fileText(file, encoding)) {
    while (start < piece.length) {
      // An unfinished row is split again each time, so the steps must grow with it.
      const end = start + Math.max(BATCH_CHARACTERS, CHARACTERS_PER_COLUMN * names.length, rest.length);
      rest += piece.slice(start, end);
      start = end;
      if (!takeRows(false)) return;
    }
    start = 0;
  }
  if (rest !== '') takeRows(true);
}

/** Selects the rows to read, from `first` up to a malformed quote, or up to a `misfit` that has the wrong width. */
function dataRows(
  splitter: RowSplitter,
  first: number,
  width: number,
  keepBlankRows: boolean,
): { rows: Uint32Array; misfit: number | null } {
  const end = splitter.badQuote?.row ?? splitter.count;
  const rows = new Uint32Array(end);
  let count = 0;
  for (let row = first; row < end; row++) {
    if (isMissingNumber(splitter.textAt(row, 0).trim()) && holdsNoData(splitter.cellsIn(row))) {
      if (!keepBlankRows || splitter.widthOf(row) === 1) continue;
    } else if (splitter.widthOf(row) !== width && fitted(splitter.cellsIn(row), width) === null) {
      return { rows: rows.subarray(0, count), misfit: row };
    }
    rows[count++] = row;
  }
  return { rows: rows.subarray(0, count), misfit: null };
}

function wrongWidth(file: string, place: string, width: number, names: readonly string[]): Error {
  const problem = `this row has ${width} ${width === 1 ? 'cell' : 'cells'}, but the table has ${names.length} columns`;
  const hint = 'give it one cell per column and quote any cell that contains the delimiter, or delete it';
  return unreadable(file, place, problem, hint);
}
