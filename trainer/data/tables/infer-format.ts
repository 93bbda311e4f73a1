import { unreadable } from '../read-file.ts';
import { type CellFormat, cellFormats, durationFormats, isMissingNumber, parseCell } from './cells.ts';
import { type Cell, type Column, type DistinctValue, MAX_DISTINCT } from './column.ts';

/** A column is numeric if at least this share of its cells are numbers. The other cells are then errors. */
const NUMBERS_SHARE = 0.95;
/** A column with some text and at most this many distinct numbers is categorical, for example 1, 2, 3, "4 or more". */
const FEW_NUMBERS = 12;

/** The columns of one file. They are assumed to share one number format and one date format. */
export interface FileColumns {
  readonly file: string;
  readonly columns: readonly Column[];
  /** The cell delimiter, or null if the file format stores typed numbers. */
  readonly separator: string | null;
}

/** The evidence for choosing between two formats of one kind. */
interface Evidence {
  readonly formats: readonly [CellFormat, CellFormat];
  /** For each format, the first cell that parses only in that format. */
  readonly only: [DistinctValue | null, DistinctValue | null];
  /** The first cell that parses in both formats, but to different values. */
  either: DistinctValue | null;
  cells: number;
  distinct: number;
}

/**
 * Infers the number or date format of a column from its cells, or from the other columns if its own cells are
 * ambiguous. Returns null for a text column.
 *
 * @throws DATA_CORRUPT if the format stays ambiguous, or if a numeric column has a non-numeric cell
 */
export function inferFormat(column: Column, table: FileColumns): CellFormat | null {
  if (column.failure !== null) throw column.failure;
  if (column.stray !== null) throw nonNumericCell(table.file, column.name, column.stray);
  if (column.format !== null) return column.format;
  const { found, cells, stray } = evidenceIn(column);
  if (found === null || found.cells < NUMBERS_SHARE * cells) return null;
  if (stray !== null && found.distinct <= FEW_NUMBERS) return null;
  if (stray !== null) throw nonNumericCell(table.file, column.name, stray);
  return resolveFormat(found, column, table);
}

/**
 * Like `inferFormat`, for a column that is known to hold numbers or dates. Cells that do not parse are tolerated.
 * Returns null if no cell parses.
 *
 * @throws DATA_CORRUPT if a cell is ambiguous
 */
export function majorityFormat(column: Column, table: FileColumns): CellFormat | null {
  if (column.failure !== null) throw column.failure;
  if (column.format !== null) return column.format;
  const { found } = evidenceIn(column);
  return found === null ? null : resolveFormat(found, column, table);
}

/** Like `majorityFormat`, but throws DATA_CORRUPT for a text column. Returns null if the column is empty. */
export function requireNumbers(column: Column, table: FileColumns): CellFormat | null {
  const format = majorityFormat(column, table);
  // Values beyond `MAX_DISTINCT` were not stored, so they cannot be parsed now.
  if (format !== null && column.texts.length <= MAX_DISTINCT) return format;
  const stray = evidenceIn(column).stray ?? column.texts.find(({ text }) => !isMissingNumber(text));
  if (stray === undefined) return null;
  throw nonNumericCell(table.file, column.name, stray);
}

/**
 * Returns the number format for storing a column that has too many distinct values, or null if the column is not
 * numeric. Throws DATA_CORRUPT.
 */
export function storageFormat(column: Column, table: FileColumns): CellFormat | null {
  const { found, cells } = evidenceIn(column);
  return found === null || found.cells < NUMBERS_SHARE * cells ? null : resolveFormat(found, column, table);
}

/**
 * Returns the format of a column whose cells are all unambiguous numbers, or else null. Columns of bytes also give
 * null, because they may be pixels.
 */
export function unambiguousFormat(column: Column): CellFormat | null {
  if (column.texts.every(({ text }) => /^\d{1,3}(\.0+)?$/.test(text) && Number(text) < 256)) return null;
  const { found, stray } = evidenceIn(column);
  if (found === null || stray !== null || holdsDurations(column)) return null;
  const format = formatFromEvidence(found);
  return format === 'both' ? null : format;
}

/** Whether nearly all cells of a column are durations or times of day. */
export function holdsDurations(column: Column): boolean {
  if (column.format !== null) return column.format.kind === 'duration';
  const { found, cells } = evidenceIn(column);
  return found?.formats[0].kind === 'duration' && found.cells >= NUMBERS_SHARE * cells;
}

/** Returns whether most cells of a numeric column are dates or percentages. Returns undefined for plain numbers. */
export function unitOf({ texts }: Column, format: CellFormat): 'date' | 'percent' | undefined {
  if (format.kind === 'date') return 'date';
  let balance = 0;
  for (const { text, cells } of texts) {
    if (text.endsWith('%')) balance += cells;
    else if (!isMissingNumber(text)) balance -= cells;
  }
  return balance > 0 ? 'percent' : undefined;
}

function resolveFormat(found: Evidence, column: Column, table: FileColumns): CellFormat {
  const own = formatFromEvidence(found);
  if (own === 'both') throw contradiction(table.file, column.name, found);
  const format = own ?? formatFromEvidence({ ...found, only: decisiveCells(found, column, table) });
  return format === null || format === 'both' ? defaultFormat(found, table, column.name) : format;
}

function nonNumericCell(file: string, column: string, { text, place }: Cell): Error {
  const problem = `the numeric column ${column} has the non-numeric value ${JSON.stringify(text.slice(0, 40))}`;
  return unreadable(
    file,
    place,
    problem,
    'correct it, leave the cell empty, or set the type of the column in data.columns',
  );
}

interface ColumnEvidence {
  readonly found: Evidence | null;
  readonly cells: number;
  readonly stray: DistinctValue | null;
}

/** A cache entry is valid as long as the column has `count` rows. */
const evidenceCache = new WeakMap<Column, { count: number; evidence: ColumnEvidence }>();

function evidenceIn(column: Column): ColumnEvidence {
  const cached = evidenceCache.get(column);
  if (cached?.count === column.count) return cached.evidence;
  const evidence = gatherEvidence(column);
  evidenceCache.set(column, { count: column.count, evidence });
  return evidence;
}

function gatherEvidence({ texts }: Column): ColumnEvidence {
  const [point, comma, dayFirst, monthFirst] = cellFormats as [CellFormat, CellFormat, CellFormat, CellFormat];
  const kinds = [[point, comma] as const, [dayFirst, monthFirst] as const, durationFormats].map(
    (formats): Evidence => ({ formats, only: [null, null], either: null, cells: 0, distinct: 0 }),
  );
  let cells = 0;
  const others: DistinctValue[] = [];
  for (const each of texts) {
    if (isMissingNumber(each.text)) continue;
    cells += each.cells;
    if (!kinds.some((evidence) => addEvidence(evidence, each))) others.push(each);
  }
  const [found, second] = kinds.sort((a, b) => b.cells - a.cells) as [Evidence, Evidence];
  if (found.cells === 0) return { found: null, cells, stray: null };
  const stray = others[0] ?? second.only[0] ?? second.only[1] ?? second.either;
  return { found, cells, stray };
}

/** Adds a value to the evidence. Returns whether the value parses in at least one of the two formats. */
function addEvidence(evidence: Evidence, text: DistinctValue): boolean {
  const first = parseCell(text.text, evidence.formats[0]);
  // Once a cell has ruled out the second format, others that fit the first tell nothing new.
  const second = evidence.only[0] === null || Number.isNaN(first) ? parseCell(text.text, evidence.formats[1]) : first;
  if (Number.isNaN(first) && Number.isNaN(second)) return false;
  if (Number.isNaN(second)) evidence.only[0] ??= text;
  else if (Number.isNaN(first)) evidence.only[1] ??= text;
  else if (first !== second) evidence.either ??= text;
  evidence.cells += text.cells;
  evidence.distinct++;
  return true;
}

function formatFromEvidence({ formats, only, either }: Evidence): CellFormat | 'both' | null {
  const [first, second] = only;
  if (first !== null && second !== null) return 'both';
  if (first !== null) return formats[0];
  if (second !== null) return formats[1];
  return either === null ? formats[0] : null;
}

/** Without this cache, each ambiguous column of a wide table would scan all others. */
const decisiveCache = new WeakMap<readonly Column[], Map<CellFormat, { count: number; only: Evidence['only'] }>>();

/** Finds cells in the other columns that parse in only one of the two formats. */
function decisiveCells({ formats }: Evidence, asking: Column, { columns }: FileColumns): Evidence['only'] {
  const cache = decisiveCache.getOrInsert(columns, new Map());
  const cached = cache.get(formats[0]);
  // Columns reach `MAX_DISTINCT` at different rows. They reuse one scan until the table has doubled in length.
  const growth = asking.texts.length === MAX_DISTINCT ? 2 : 1;
  if (cached !== undefined && asking.count <= growth * cached.count) return cached.only;
  const only: Evidence['only'] = [null, null];
  for (const column of columns) {
    const { found, cells } = evidenceIn(column);
    if (found?.formats[0] !== formats[0] || found.cells < cells) continue;
    only[0] ??= found.only[0];
    only[1] ??= found.only[1];
  }
  cache.set(formats[0], { count: asking.count, only });
  return only;
}

/** Returns the default format if no cell in the file decides it. Throws DATA_CORRUPT if there is no safe default. */
function defaultFormat({ formats, either }: Evidence, { file, separator }: FileColumns, column: string): CellFormat {
  const { text, place } = either!;
  const [format] = formats;
  if (format.kind === 'date') {
    const [one, other] = formats.map((each) => new Date(parseCell(text, each) * 86_400_000).toISOString().slice(0, 10));
    const problem = `the date ${text} in column ${column} could mean ${one} or ${other}`;
    throw unreadable(file, place, problem, `write dates as YYYY-MM-DD, for example ${one}`);
  }
  // Comma-separated files rarely use decimal commas, because every number would need quotes.
  if ((separator === ',' || separator === null) && !text.includes(',')) return format;
  const [one, other] = formats.map((each) => parseCell(text, each));
  const mark = text.includes(',') ? ',' : '.';
  const problem = `the number ${text} in column ${column} could mean ${one} or ${other}`;
  const hint = `write ${text}0 if "${mark}" is the decimal separator, or else ${text}${mark === ',' ? '.' : ','}0`;
  throw unreadable(file, place, problem, hint);
}

function contradiction(file: string, column: string, { formats, only }: Evidence): Error {
  const [first, second] = only as [DistinctValue, DistinctValue];
  const what = { number: 'decimal separators', date: 'day and month orders', duration: 'formats of time' }[
    formats[0].kind
  ];
  const problem = `column ${column} mixes two ${what}: ${second.text} here and ${first.text} at ${first.place}`;
  return unreadable(file, second.place, problem, 'use one format for the whole column');
}
