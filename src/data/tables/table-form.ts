import { isMissingNumber, readCell, readings } from './cells.ts';
import { fitted, isBlank, type Marks, misquoted, parseRows } from './parse-rows.ts';
import { unreadable } from './table-errors.ts';
import { MAX_COLUMNS, tooWide } from './table-rows.ts';

/** Lines that may stand above a table, as a title and a date do. */
const MAX_TITLES = 20;
/** Rows by which a header is told from data. */
const ROWS_COMPARED = 200;
/** A table has so many of its first rows in its own width, or it is read with the wrong separator. */
const USUAL_SHARE = 0.8;

/** How a text file is laid out as a table. */
export interface TableForm extends Marks {
  /** Of the line that names the separator for spreadsheets. */
  readonly start: number;
  /** Rows before the first one with data, which begins at `start`. */
  readonly skipped: number;
  /** Of the columns; their numbers from 1 on where there is no header. */
  readonly names: readonly string[];
  readonly headed: boolean;
  /** The leading columns that the header leaves unnamed, as pandas and R write a row index. */
  readonly indexColumns: readonly number[];
  /** What stands above the table, for who wants to check it. */
  readonly titles: readonly string[];
  /** Some of the first rows with data. */
  readonly rows: readonly (readonly string[])[];
}

/**
 * Finds out by its first lines how a table is written.
 *
 * @param whole whether `text` is all of the file, so that its last line is one
 * @throws DATA_CORRUPT where this is no table
 */
export function tableForm(file: string, text: string, whole: boolean): TableForm {
  const newline = text.includes('\n') ? '\n' : '\r';
  const named = /^"?sep=(.)"?\r?[\r\n]/i.exec(text);
  const start = named?.[0].length ?? 0;
  const candidates = named === null ? [',', ';', '\t', '|', ' '] : [named[1]!];
  let firstMisfit: { index: number } | null = null;
  const parsed = candidates.flatMap((separator) => {
    const { rows, misfit } = parseRows(text.slice(start), { separator, newline }, whole);
    firstMisfit ??= misfit;
    const width = usualWidth(rows);
    if (width > MAX_COLUMNS && separator !== ' ') throw tooWide(file);
    return width < 2 || width > MAX_COLUMNS ? [] : [{ separator, rows, width, score: scoreOf(rows, width, separator) }];
  });
  const best = parsed.reduce<(typeof parsed)[number] | null>(
    (best, each) => (each.score > (best?.score ?? USUAL_SHARE) ? each : best),
    null,
  );
  if (best === null && !whole && text.split(newline, 3).length < 3) {
    const problem = `are too long: the first two have more than ${text.length} characters`;
    throw unreadable(file, 'the lines', problem, 'keep fewer columns, or save the table as Parquet');
  }
  if (best === null && firstMisfit !== null) {
    throw misquoted(file, text.slice(0, start + (firstMisfit as { index: number }).index).split(newline).length);
  }
  if (best === null) {
    const problem = 'are no table: most have another number of cells, or one';
    throw unreadable(file, 'the lines', problem, 'save it as CSV, each row on a line, its cells apart by commas');
  }
  const { separator, rows, width } = best;
  return { separator, newline, start, ...headOf(file, rows, width) };
}

/** Cells of most rows, without columns at the end that hold nothing: spreadsheets save those that were cleared. */
function usualWidth(rows: readonly string[][]): number {
  const counts = new Map<number, number>();
  for (const row of rows) if (!isBlank(row)) counts.set(row.length, (counts.get(row.length) ?? 0) + 1);
  const [width] = [...counts].reduce((best, each) => (each[1] > best[1] ? each : best), [0, 0]);
  const lastFilled = (row: string[]) => row.findLastIndex((cell, at) => at < width && cell.trim() !== '');
  return rows.reduce((most, row) => Math.max(most, lastFilled(row) + 1), Math.min(width, 1));
}

/** How well a separator parts a text: the share of its rows that have the usual width and no other separator within. */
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
export function headOf(file: string, all: readonly string[][], width: number) {
  const isTitle = (row: string[]) => fitted(row, width) === null || isBlank(row.slice(1));
  let first = all.findIndex((row) => !isBlank(row) && !isTitle(row));
  if (first < 0) throw unreadable(file, 'the lines', 'are no table', 'save it as CSV with a row on each line');
  first = belowCaptions(all, first, width);
  const titles = all.slice(0, first).filter((row) => !isBlank(row));
  // R leaves out the name of the column in which it writes the rows' names.
  const short = titles.at(-1);
  const body = all.slice(first).flatMap((row) => (isBlank(row) ? [] : [fitted(row, width) ?? []]));
  if (short?.length === width - 1 && width > 2 && isHeader(['', ...short], body)) {
    titles.pop();
    const names = distinct(['', ...short]);
    return { skipped: first, headed: true, names, indexColumns: [0], titles: titles.map(joined), rows: body };
  }
  if (titles.length > MAX_TITLES) {
    const problem = `has ${fitted(all[0]!, width) === null ? all[0]!.length : 1} cells where most have ${width}`;
    throw unreadable(file, 'line 1', problem, 'delete what stands above the table');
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

/** Notes on what stands above a table's data. */
export function headerNotes({ titles, headed, names }: Pick<TableForm, 'titles' | 'headed' | 'names'>): string[] {
  const notes = titles.map((title) => `left out above the header: ${JSON.stringify(title.slice(0, 80))}`);
  return headed ? notes : [...notes, `no header: columns go by their numbers, 1 to ${names.length}`];
}

/**
 * The position of the header if rows such as "Exported,2024-05-01,," stand above it, or else `first`. Spreadsheets pad such rows
 * to the table's width.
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

/** Whether a row names columns: by a text above numbers, by numbers that count them, or by texts that stand nowhere below. */
function isHeader(row: readonly string[], body: readonly (readonly string[])[]): boolean {
  const columns = row.map((cell, at) => ({
    name: cell.trim(),
    cells: () =>
      body
        .slice(0, ROWS_COMPARED)
        .flatMap((cells) => (isMissingNumber(cells[at]?.trim() ?? '') ? [] : [cells[at]!.trim()])),
  }));
  const [numbers, others] = [true, false].map((wanted) => columns.filter(({ name }) => isNumber(name) === wanted));
  const texts = others!.filter(({ name }) => !isMissingNumber(name));
  if (texts.some(({ cells }) => cells().length > 0 && cells().every(isNumber))) return true;
  if (numbers!.length > 0) return areCounted(numbers!.map(({ name }) => Number(name)));
  return texts.length > 0 && texts.every(({ name, cells }) => !cells().includes(name));
}

/** Names as pandas gives them where there are none, or years. */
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
  return readings.some((reading) => !Number.isNaN(readCell(text, reading)));
}

/** Each name once; a column without one goes by its number. */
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
