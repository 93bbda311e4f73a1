import { unreadable } from '../read-file.ts';
import { cellFormats, isMissingNumber, parseCell } from './cells.ts';
import { type Delimiters, fitted, isBlank, misquoted, parseRows } from './parse-rows.ts';
import { MAX_COLUMNS, tooWide } from './table-rows.ts';

/** The maximum number of lines above the header, such as a title or a date. */
const MAX_TITLES = 20;
/** The number of rows that are inspected to detect the delimiter and the header. */
const ROWS_COMPARED = 200;
/** A delimiter is accepted only if more than this share of the first rows have the same number of cells. */
const USUAL_SHARE = 0.8;

/** How a text file is laid out as a table. */
export interface TableLayout extends Delimiters {
  /** The offset after Excel's optional `sep=` line. */
  readonly start: number;
  /** The number of rows between `start` and the first data row. */
  readonly skipped: number;
  /** The column names. Without a header, the columns are numbered from 1. */
  readonly names: readonly string[];
  readonly headed: boolean;
  /** The leading columns that the header leaves unnamed, as pandas and R write a row index. */
  readonly indexColumns: readonly number[];
  /** The lines above the header, which are reported in a note. */
  readonly titles: readonly string[];
  /** The first few data rows. */
  readonly rows: readonly (readonly string[])[];
}

/**
 * Detects the delimiter, header and title lines of a table from its first lines.
 *
 * @param whole whether `text` is the entire file, so that its last line is complete
 * @throws DATA_CORRUPT if the text is not a table
 */
export function detectLayout(file: string, text: string, whole: boolean): TableLayout {
  const newline = text.includes('\n') ? '\n' : '\r';
  const named = /^"?sep=(.)"?\r?[\r\n]/i.exec(text);
  const start = named?.[0].length ?? 0;
  const candidates = named === null ? [',', ';', '\t', '|', ' '] : [named[1]!];
  let firstBadQuote: { index: number } | null = null;
  const parsed = candidates.flatMap((separator) => {
    const { rows, badQuote } = parseRows(text.slice(start), { separator, newline }, whole);
    firstBadQuote ??= badQuote;
    const width = usualWidth(rows);
    if (width > MAX_COLUMNS && separator !== ' ') throw tooWide(file);
    return width < 2 || width > MAX_COLUMNS ? [] : [{ separator, rows, width, score: scoreOf(rows, width, separator) }];
  });
  const best = parsed.reduce<(typeof parsed)[number] | null>(
    (best, each) => (each.score > (best?.score ?? USUAL_SHARE) ? each : best),
    null,
  );
  if (best === null && !whole && text.split(newline, 3).length < 3) {
    const problem = `the first two lines are longer than ${text.length} characters`;
    throw unreadable(file, 'the lines', problem, 'keep fewer columns, or save the table as Parquet');
  }
  if (best === null && firstBadQuote !== null) {
    throw misquoted(file, text.slice(0, start + (firstBadQuote as { index: number }).index).split(newline).length);
  }
  if (best === null) {
    const problem = 'no delimiter splits the lines into a consistent number of columns (two or more)';
    throw unreadable(
      file,
      'the lines',
      problem,
      'save the table as CSV, with one row per line and commas between cells',
    );
  }
  const { separator, rows, width } = best;
  return { separator, newline, start, ...findHeader(file, rows, width) };
}

/** Returns the most common row width, without the empty trailing columns that spreadsheets save for cleared cells. */
function usualWidth(rows: readonly string[][]): number {
  const counts = new Map<number, number>();
  for (const row of rows) if (!isBlank(row)) counts.set(row.length, (counts.get(row.length) ?? 0) + 1);
  const [width] = [...counts].reduce((best, each) => (each[1] > best[1] ? each : best), [0, 0]);
  const lastFilled = (row: string[]) => row.findLastIndex((cell, at) => at < width && cell.trim() !== '');
  return rows.reduce((most, row) => Math.max(most, lastFilled(row) + 1), Math.min(width, 1));
}

/**
 * Scores a delimiter by the share of rows that have the usual width. Rows that contain another delimiter count half.
 */
function scoreOf(rows: readonly string[][], width: number, separator: string): number {
  const others = [',', ';', '\t', '|'].filter((other) => other !== separator);
  const filled = rows.filter((row) => !isBlank(row)).slice(0, ROWS_COMPARED);
  const fits = (row: string[]) => {
    if (fitted(row, width) === null || (separator === ' ' && row.includes(''))) return 0;
    return row.some((cell) => others.some((other) => cell.includes(other)) && !isNumber(cell.trim())) ? 0.5 : 1;
  };
  const titles = Math.min(
    filled.findIndex((row) => row.length === width),
    MAX_TITLES,
  );
  const table = filled.slice(Math.max(0, titles));
  return table.reduce((sum, row) => sum + fits(row), 0) / table.length;
}

/** Finds the titles and the header among the first rows of a table. Throws DATA_CORRUPT. */
export function findHeader(file: string, all: readonly string[][], width: number) {
  const isTitle = (row: string[]) => fitted(row, width) === null || isBlank(row.slice(1));
  let first = all.findIndex((row) => !isBlank(row) && !isTitle(row));
  if (first < 0)
    throw unreadable(file, 'the lines', 'no table was found', 'save the table as CSV, with one row per line');
  first = belowCaptions(all, first, width);
  const titles = all.slice(0, first).filter((row) => !isBlank(row));
  // R omits the header cell of the column that holds the row names.
  const short = titles.at(-1);
  const body = all.slice(first).flatMap((row) => (isBlank(row) ? [] : [fitted(row, width) ?? []]));
  if (short?.length === width - 1 && width > 2 && isHeader(['', ...short], body)) {
    titles.pop();
    const names = distinct(['', ...short]);
    return { skipped: first, headed: true, names, indexColumns: [0], titles: titles.map(joined), rows: body };
  }
  if (titles.length > MAX_TITLES) {
    const cells = fitted(all[0]!, width) === null ? all[0]!.length : 1;
    const problem = `this line has ${cells} cells, but most lines have ${width}`;
    throw unreadable(file, 'line 1', problem, 'delete the lines above the table');
  }
  const headed = isHeader(body[0]!, body.slice(1));
  if (headed) first++;
  const names = distinct(headed ? body[0]! : body[0]!.map(() => ''));
  const unnamed = headed ? body[0]!.findIndex((name) => name.trim() !== '') : 0;
  const indexColumns = Array.from({ length: unnamed }, (_, at) => at);
  return {
    skipped: first,
    headed,
    names,
    indexColumns,
    titles: titles.map(joined),
    rows: headed ? body.slice(1) : body,
  };
}

/** Returns notes about skipped title lines and a missing header. */
export function headerNotes({ titles, headed, names }: Pick<TableLayout, 'titles' | 'headed' | 'names'>): string[] {
  const notes = titles.map((title) => `skipped a line above the header: ${JSON.stringify(title.slice(0, 80))}`);
  return headed ? notes : [...notes, `found no header, so the columns are named 1 to ${names.length}`];
}

/**
 * Returns the index of the header if caption rows such as "Exported,2024-05-01,," precede it, or else `first`.
 * Spreadsheets pad such rows to the table's width.
 */
function belowCaptions(all: readonly string[][], first: number, width: number): number {
  const isCaption = (row: readonly string[]) =>
    row.filter((cell) => cell.trim() !== '').length <= Math.max(2, width / 3) && (row[width - 1] ?? '').trim() === '';
  const header = all.findIndex((row, at) => at >= first && !isCaption(row));
  if (header <= first || header > MAX_TITLES) return first;
  const row = fitted(all[header]!, width);
  const isNamed = row?.slice(1).every((cell) => cell.trim() !== '' && !isNumber(cell.trim()));
  return isNamed && isHeader(row!, all.slice(header + 1)) ? header : first;
}

function joined(row: readonly string[]): string {
  return row.join(' ').trim();
}

/**
 * Whether a row is a header. It is one if it has text above a numeric column, if its numbers form a sequence, or if
 * none of its values appears in the rows below.
 */
function isHeader(row: readonly string[], body: readonly (readonly string[])[]): boolean {
  const columns = row.map((cell, at) => ({
    name: cell.trim(),
    cells: () =>
      body
        .slice(0, ROWS_COMPARED)
        .flatMap((cells) => (isMissingNumber(cells[at]?.trim() ?? '') ? [] : [cells[at]!.trim()])),
  }));
  const numbers = columns.filter(({ name }) => isNumber(name));
  const texts = columns.filter(({ name }) => !isNumber(name) && !isMissingNumber(name));
  if (texts.some(({ cells }) => cells().length > 0 && cells().every(isNumber))) return true;
  if (numbers.length > 0) return areCounted(numbers.map(({ name }) => Number(name)));
  return texts.length > 0 && texts.every(({ name, cells }) => !cells().includes(name));
}

/** Whether the numbers look like pandas' default column names (0, 1, 2, ...) or like a sequence of years. */
function areCounted(numbers: readonly number[]): boolean {
  const [first, second] = numbers as [number, number];
  const isStart = first === 0 || first === 1 || (first >= 1000 && first < 3000);
  return (
    numbers.length > 2 &&
    isStart &&
    numbers.every((number, at) => number === first + at * (second - first)) &&
    second > first
  );
}

function isNumber(text: string): boolean {
  return cellFormats.some((format) => !Number.isNaN(parseCell(text, format)));
}

/** Makes column names unique, and names unnamed columns by their position. */
function distinct(names: readonly string[]): string[] {
  const taken = new Set<string>();
  const nextSuffix = new Map<string, number>();
  return names.map((given, at) => {
    const name = given.trim().replace(/\s+/g, ' ') || `${at + 1}`;
    let free = name;
    let suffix = nextSuffix.get(name) ?? 2;
    while (taken.has(free)) free = `${name} ${suffix++}`;
    nextSuffix.set(name, suffix);
    taken.add(free);
    return free;
  });
}
