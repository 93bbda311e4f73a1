import { isMissing, POINT, parseCell } from './cells.ts';
import { type Column, MAX_DISTINCT } from './column.ts';
import { identifiesSubjects } from './subjects.ts';
import { MAX_CATEGORIES } from './table-preparation.ts';

/** The column names that pandas, Dask, R and readr give to an unnamed row index. */
const INDEX_NAME =
  /^(unnamed: ?0(\.\d+)*(_level_\d+|_[xy])?|__index_level_\d+__|__null_dask_index__|\.\.\.1|row[._]?names?)$/i;
/** Names for the number or ID of a row. It repeats in tables that were concatenated. */
const ROW_NUMBER_NAMES = [
  /^(index(_[xy]|\.\d+)?|idx|level_\d+|unnamed: ?\d+|\.\.\.\d+|id|uuid|guid|rowid|row|obs|no\.?|#)$/i,
  /^(row|record|s|sr|sl)[ ._-]*(id|no|nr|num|number|index|idx|#)\.?$/i,
];
/** Names for the key of something that many rows can refer to, such as a shop. */
const KEY_NAMES = [
  /(^|[^a-z])(id|uuid|guid|rowid)$/i,
  /[a-z]I[dD]$/,
  /^id[^a-z]/i,
  /^(serial|case|sample|customer|account|order|invoice|patient|subject)[ ._-]*(id|no|nr|num|number|index|idx|#)\.?$/i,
];
/** Rows of one person are alike in both splits, so a model that recognized the person would score too high. */
const SUBJECT_NAME = /patient|subject|participant/i;
/** Measurements can have these names too ("heat index"), so such a column is an ID only if no value repeats. */
const AMBIGUOUS_NAME = /(^|[^a-z])(idx|index|nr|key)$/i;
/** The names that R gives to an unnamed index when it reads a CSV file. Measurements can have these names too. */
const R_INDEX_NAME = /^X(\.\d+)?$/;
/** In a column with a time-related name, consecutive values are data and not row numbers. */
const TIME_NAME = /(^|[^a-z])(year|yr|month|week|day|date|hour|minute|second|time|age)s?($|[^a-z])/i;
/** An ID column with at most this many distinct values identifies groups, such as stores, and can be the target. */
const MAX_GROUPS = 20;
/** An ID column also identifies groups if each value appears at least this many times on average. */
const MIN_ROWS_PER_GROUP = 10;
/** With fewer rows, an ordinary column could hold distinct, nearly consecutive integers by chance. */
const MIN_SHUFFLED_ROWS = 20;
const MIN_SUBSET_ROWS = 50;
/** If this many equal pairs are expected, measurements have none in fewer than 1 of 1,000 tables. */
const MIN_EXPECTED_TIES = 7;

/** Whether a column name suggests a row index or an ID. */
export function isIdName(name: string): boolean {
  return INDEX_NAME.test(name) || [...ROW_NUMBER_NAMES, ...KEY_NAMES].some((pattern) => pattern.test(name));
}

/** Whether a column is named like the key of something other than a row, and could be one. Repeated keys are categories. */
export function isKey(column: Column): boolean {
  const matches = (pattern: RegExp) => pattern.test(column.name);
  if (column.isIndex || !KEY_NAMES.some(matches) || ROW_NUMBER_NAMES.some(matches)) return false;
  return !hasFractions(column) || sortedIntegers(column) !== null;
}

/** Whether a key may belong to the people who were measured. A model has to work for others. */
export function isSubjectKey({ name }: Column): boolean {
  return SUBJECT_NAME.test(name);
}

export function holdsSubjects({ name, texts }: Column): boolean {
  return identifiesSubjects(name, () => texts.map(({ text }) => text));
}

/**
 * Whether a column is a row index or an ID according to its file or its name. Such a column is never the default
 * target.
 */
export function isNamedIndex(column: Column): boolean {
  if (column.isIndex || INDEX_NAME.test(column.name)) return true;
  if (!isIdName(column.name)) return false;
  const integers = sortedIntegers(column);
  // reset_index() writes the outer level of a MultiIndex under this name, and that level has few values.
  if (integers !== null && column.name === 'level_0') return true;
  if (integers === null && hasFractions(column)) return false;
  const texts = column.texts.filter(({ text }) => !isMissing(text));
  const distinct = integers === null ? texts.length : distinctCount(integers);
  const cells = integers?.length ?? texts.reduce((sum, text) => sum + text.cells, 0);
  if (distinct === cells) return cells > 1;
  return distinct > MAX_CATEGORIES || (distinct > MAX_GROUPS && distinct * MIN_ROWS_PER_GROUP > cells);
}

/** Whether a column counts the rows from 0 or 1, in order or shuffled. */
export function countsRows(column: Column): boolean {
  const integers = distinctIntegers(column);
  if (integers === null || integers.length < 3) return false;
  const first = integers[0]!;
  if ((first !== 0 && first !== 1) || integers.at(-1) !== first + column.count - 1) return false;
  if (column.count >= MIN_SHUFFLED_ROWS) return true;
  const valueAt = column.numbers(POINT);
  return integers.every((value, row) => valueAt(row) === value);
}

/**
 * Returns why a column identifies rows instead of describing them, or null if it does not. An index leaks the target
 * whenever the table was once sorted by it.
 *
 * @param mayBeSubset whether only indexes precede the column and other inputs follow it, so that an index with gaps is likely
 */
export function rowIndexReason(column: Column, mayBeSubset: boolean): string | null {
  if (countsRows(column)) return 'holds row numbers';
  if (column.isIndex || INDEX_NAME.test(column.name)) return 'is a row index';
  const isNamed = isNamedIndex(column);
  if (!isNamed && !mayBeSubset && !AMBIGUOUS_NAME.test(column.name)) return null;
  const integers = distinctIntegers(column);
  if (integers === null) return isNamed ? 'is an ID' : null;
  if (isNamed || AMBIGUOUS_NAME.test(column.name)) return 'is an ID that is unique to each row';
  if (R_INDEX_NAME.test(column.name) && integers.length >= MIN_SUBSET_ROWS && integers[0]! >= 0) {
    return 'holds row numbers';
  }
  // Without a header, columns are named by position, so only the values can show that the first one is an index.
  if (column.name === '1' && isRandomSubset(integers)) return 'holds row numbers';
  const isDense = integers.at(-1)! - integers[0]! < 2 * integers.length;
  return isDense && integers.length >= MIN_SUBSET_ROWS && !TIME_NAME.test(column.name) ? 'holds row numbers' : null;
}

/**
 * Whether sorted, distinct integers look like row numbers that were drawn without replacement. They start near zero,
 * are unevenly spaced, and are so close together that some measurements would have been equal.
 */
function isRandomSubset(integers: Float64Array): boolean {
  const first = integers[0]!;
  const range = integers.at(-1)! - first;
  if (integers.length < MIN_SUBSET_ROWS || first < 0 || first > range / 4) return false;
  const step = integers[1]! - first;
  const isGrid = integers.every((value, at) => value === first + at * step);
  return !isGrid && integers.length ** 2 / (2 * range) >= MIN_EXPECTED_TIES;
}

/** The sorted values of a column that has a different integer in every row, or null. */
function distinctIntegers(column: Column): Float64Array | null {
  if (column.format === null && column.texts.length < Math.min(column.count, MAX_DISTINCT)) return null;
  const integers = sortedIntegers(column);
  return integers !== null && distinctCount(integers) === column.count ? integers : null;
}

/** The sorted values of a column that holds only integers and missing cells, or null. */
function sortedIntegers(column: Column): Float64Array | null {
  if (!column.texts.every(({ text }) => isMissing(text) || Number.isInteger(parseCell(text, POINT)))) return null;
  const valueAt = column.numbers(POINT);
  const values = new Float64Array(column.count).map((_, row) => valueAt(row)).filter((value) => !Number.isNaN(value));
  return values.every(Number.isInteger) ? values.sort() : null;
}

function hasFractions({ texts }: Column): boolean {
  return texts.every(({ text }) => isMissing(text) || /^[-+]?\d*[.,]?\d+(e[-+]?\d+)?$/i.test(text));
}

function distinctCount(sorted: Float64Array): number {
  return sorted.reduce((count, value, at) => count + Number(value !== sorted[at - 1]), 0);
}
