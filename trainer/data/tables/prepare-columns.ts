import { MurmurError } from '../../../src/support/errors.ts';
import { unreadable } from '../read-file.ts';
import { type CellFormat, isMissing, isMissingNumber } from './cells.ts';
import { type Column, type DistinctValue, MAX_DISTINCT } from './column.ts';
import type { ColumnSummary, ColumnType } from './column-types.ts';
import { type FileColumns, inferFormat, requireNumbers, unitOf } from './infer-format.ts';
import { rowIndexReason } from './row-index.ts';
import { mergeSpellings } from './spellings.ts';
import { spreadOf } from './spread.ts';
import { MAX_CATEGORIES, MAX_TEXT_LENGTH, type PreparedColumn, widthOf } from './table-preparation.ts';
import { examples, quoted, statistics, truncated } from './wording.ts';

/**
 * A column is categorical only if it averages at least this many rows per value, which rules out names and comments.
 */
const ROWS_PER_CATEGORY = 2;
/**
 * A column is free text if most of its distinct values are phrases that appear only once, and there are at least this
 * many such phrases.
 */
const MIN_UNIQUE_PHRASES = 10;
const PHRASE = /\S\s+\S+\s+\S/;
const POSTAL_CODE_NAMES = [
  /(^|[^a-z])(zip|postal|plz|fips)[ _.-]?\d?$/i,
  /(zip|post(al)?)[ _.-]?(code|cd)[ _.-]?\d?$/i,
  /[a-z](Zip|ZIP|Postal)\d?$/,
];
const MAX_NOTES = 50;

export interface PreparedColumns {
  readonly columns: PreparedColumn[];
  /** One summary for each column except the target, in file order. */
  readonly summaries: readonly ColumnSummary[];
  /** Which columns are dropped and why, and which spellings are merged. */
  readonly notes: readonly string[];
}

/** Whether a column becomes a model input or is dropped. */
type Decision =
  | { readonly input: PreparedColumn; readonly note?: string | null }
  | { readonly type: ColumnSummary['type']; readonly dropped: string };

/**
 * Infers the type and preprocessing of each input column from the training rows.
 *
 * @param types the user's overrides, by column position
 * @throws DATA_CORRUPT if a numeric column has an ambiguous or non-numeric cell, CONFIG_INVALID if a column cannot have
 * the requested type
 */
export function prepareColumns(
  table: FileColumns,
  target: Column,
  rows: Uint32Array,
  types: ReadonlyMap<number, ColumnType>,
): PreparedColumns {
  const columns: PreparedColumn[] = [];
  const summaries: ColumnSummary[] = [];
  const notes: string[] = [];
  // Each time pandas or R reads a table and saves it again, the table gains another leading index.
  let leadingIndexes = 0;
  for (const [position, column] of table.columns.entries()) {
    if (column === target) continue;
    const { name } = column;
    const mayBeIndex = position === leadingIndexes && table.columns.length - position > 2;
    const decision = decide(table, column, rows, types.get(position), mayBeIndex);
    if (mayBeIndex && 'dropped' in decision && decision.type === 'index') leadingIndexes++;
    if ('dropped' in decision) {
      summaries.push({ name, type: decision.type, role: 'dropped', inputs: 0, detail: decision.dropped });
      notes.push(`dropped column ${quoted(name)} because it ${decision.dropped}`);
    } else {
      columns.push(decision.input);
      summaries.push(inputSummary(decision.input));
      if (decision.note) notes.push(`column ${quoted(name)}: ${decision.note}`);
    }
  }
  if (columns.length > 0) return { columns, summaries, notes: truncated(notes, MAX_NOTES, 'notes on columns') };
  const reasons = notes.slice(0, 3).join('; ') || `the only column is the target ${target.name}`;
  const hint = 'add a column with numbers or categories, or set the type of one in data.columns';
  throw unreadable(table.file, 'columns', `no column can be used as an input (${reasons})`, hint);
}

export function inputSummary(column: PreparedColumn): ColumnSummary {
  const common = { role: 'input', inputs: widthOf(column) } as const;
  const gaps = column.missing ? '; has missing values' : '';
  const { name } = column;
  if (column.kind === 'category') return { name, type: 'category', ...common, detail: examples(column.values) + gaps };
  return { name, type: column.unit === 'date' ? 'date' : 'number', ...common, detail: statistics(column) + gaps };
}

/** Whether a column holds codes: strings of digits, some of which have a leading zero. */
export function hasLeadingZeros({ texts }: Column): boolean {
  const isCode = ({ text }: DistinctValue) => /^0\d+(-\d{4})?$/.test(text) && /[1-9]/.test(text);
  return texts.some(isCode) && !texts.some(({ text }) => /^[-+]\d|\d[.,]\d/.test(text));
}

function decide(
  table: FileColumns,
  column: Column,
  rows: Uint32Array,
  type: ColumnType | undefined,
  mayBeIndex: boolean,
): Decision {
  if (type === 'drop') return { type: 'unparsed', dropped: 'is set to "drop" in data.columns' };
  if (type === 'number') return numbersOf(table, column, requireNumbers(column, table), rows);
  if (type !== undefined) return categoriesOf(column, rows, type);
  const indexReason = rowIndexReason(column, mayBeIndex);
  if (indexReason !== null) return { type: 'index', dropped: indexReason };
  const isPostalCode = POSTAL_CODE_NAMES.some((pattern) => pattern.test(column.name));
  if (isPostalCode || hasLeadingZeros(column)) return codesOf(column, rows);
  const format = inferFormat(column, table);
  return format === null ? categoriesOf(column, rows) : numbersOf(table, column, format, rows);
}

function numbersOf(table: FileColumns, column: Column, format: CellFormat | null, rows: Uint32Array): Decision {
  const spread = format === null ? null : spreadOf(column.numbers(format), rows);
  if (format === null || spread === null) return { type: 'empty', dropped: 'is empty' };
  const { mean, deviation, missing, maxDeviations } = spread;
  if (!Number.isFinite(deviation)) {
    const hint = 'correct the cell, or drop the column with data.columns';
    const { text, place } = column.extremeCell(format, 0, rows)!;
    throw unreadable(table.file, place, `${column.name} is ${quoted(text)}, which is too large to standardize`, hint);
  }
  // Treat a column as constant if it varies only by rounding errors.
  if (deviation <= Math.abs(mean) * 1e-12) {
    return missing ? categoriesOf(column, rows) : { type: 'number', dropped: 'is the same in all rows' };
  }
  const unit = unitOf(column, format);
  return {
    input: { kind: 'number', name: column.name, mean, deviation, missing, maxDeviations, ...(unit && { unit }) },
  };
}

function codesOf(column: Column, rows: Uint32Array): Decision {
  const decision = categoriesOf(column, rows);
  const hint = 'set it to "number" in data.columns if the values are quantities';
  if ('dropped' in decision) {
    return decision.type === 'text'
      ? { type: 'text', dropped: `${decision.dropped} that look like codes; ${hint}` }
      : decision;
  }
  return { ...decision, note: `the values look like codes, so they are treated as categories; ${hint}` };
}

/** @param type the user's override, which disables the detection of free text */
function categoriesOf(column: Column, rows: Uint32Array, type?: ColumnType): Decision {
  const unusable = (reason: string): Decision => {
    if (type === undefined) return { type: 'text', dropped: reason };
    const problem = `${quoted(column.name)} cannot be a category because it ${reason}`;
    throw new MurmurError({
      code: 'CONFIG_INVALID',
      field: 'data.columns',
      problem,
      hint: 'drop it, or group its values',
    });
  };
  const tooMany = `has more than ${MAX_CATEGORIES} distinct values`;
  if (column.format !== null) return unusable(`has more than ${column.texts.length} distinct numbers`);
  if (column.texts.length > MAX_DISTINCT) return unusable(tooMany);
  const texts = textsIn(column, rows);
  const present = texts.filter(({ text }) => !isMissing(text));
  const missing = present.length < texts.length;
  const { values, merged } = mergeSpellings(present, type === 'case-sensitive-category');
  if (values.length === 0) return { type: 'empty', dropped: 'is empty' };
  if (values.length === 1 && !missing) return { type: 'category', dropped: 'is the same in all rows' };
  if (values.length > MAX_CATEGORIES) return unusable(tooMany);
  if (values.some(({ length }) => length > MAX_TEXT_LENGTH)) {
    return unusable(`has values longer than ${MAX_TEXT_LENGTH} characters`);
  }
  if (type === undefined && isFreeText(column, rows, present, values.length)) {
    return unusable(`has ${values.length} distinct, rarely repeated values`);
  }
  return { input: { kind: 'category', name: column.name, values, missing }, note: merged };
}

/** Whether a column holds free text. Only nonempty cells count, so a sparse comment column is also detected. */
function isFreeText(column: Column, rows: Uint32Array, present: readonly DistinctValue[], categories: number): boolean {
  const isFilled = column.codes(({ text }) => Number(!isMissing(text)));
  const filled = rows.reduce((sum, row) => sum + isFilled(row), 0);
  if (categories * ROWS_PER_CATEGORY > filled) return true;
  // Ignore placeholders such as "-" or "none", whose repetition would make comments look like categories.
  const written = present.filter(({ text }) => !isMissingNumber(text));
  const unique = written.filter(({ cells }) => cells === 1);
  const suspects = unique.length === written.length ? unique : unique.filter(({ text }) => PHRASE.test(text));
  return suspects.length >= MIN_UNIQUE_PHRASES && 2 * suspects.length > written.length;
}

/** Returns the distinct values that occur in `rows`. */
export function textsIn(column: Column, rows: Uint32Array): DistinctValue[] {
  const seen = new Uint8Array(column.texts.length);
  const codeOf = column.codes(({ code }) => code);
  for (const row of rows) seen[codeOf(row)] = 1;
  return column.texts.filter(({ code }) => seen[code] === 1);
}
