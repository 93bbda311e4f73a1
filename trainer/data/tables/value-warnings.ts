import { countProgress } from '../../../src/support/progress.ts';
import { rowsWhere } from '../sampling/row-numbers.ts';
import { type CellFormat, isMissing, isMissingNumber, parseCell } from './cells.ts';
import type { Column } from './column.ts';
import { columnFinder } from './column-types.ts';
import { type FileColumns, majorityFormat, unitOf } from './infer-format.ts';
import { textsIn } from './prepare-columns.ts';
import { clipLimit, MIN_CLIP_DEVIATIONS, MIN_OUTLIER_DEVIATIONS, meanOf, momentsOf, rangeLimit } from './spread.ts';
import type { CategoryColumn, HashedColumn, NumberColumn, PreparedColumn } from './table-preparation.ts';
import { categoryReader } from './table-samples.ts';
import { examples, quoted, statistics, truncated } from './wording.ts';

const MAX_WARNINGS = 20;
/**
 * A column has shifted if at least `MIN_SHIFTED_SHARE` of its values lie beyond this many standard deviations. By
 * Chebyshev's inequality, at most a ninth of the reference data does.
 */
const SHIFT_DEVIATIONS = 3;
const MIN_SHIFTED_SHARE = 0.25;
const MIN_SHIFTED_VALUES = 3;
/**
 * The smallest factor between two columns' scales that is reported as a change of unit. Such a change multiplies both
 * the mean and the standard deviation. Smaller factors occur naturally between data sources.
 */
const MIN_UNIT_FACTOR = 1.8;
const MIN_RESCALED_VALUES = 20;

/**
 * Returns warnings for the values in `rows` that do not fit the preprocessing, such as outliers and unknown categories.
 * Each warning has the file, the column and a count. Call `rowWriter` first, which checks that the columns exist.
 */
export function valueWarnings(
  table: FileColumns,
  { columns }: { readonly columns: readonly PreparedColumn[] },
  rows: Uint32Array,
): string[] {
  const find = columnFinder(table.columns);
  using progress = countProgress('checking the table', 'column', columns.length);
  const warnings = columns.flatMap((prepared) => {
    progress.advance();
    const column = find(prepared.name)!;
    return problemsOf(table, column, prepared, rows).map((problem) => columnWarning(table, column, problem));
  });
  return truncated(warnings, MAX_WARNINGS, `warnings about values in ${table.file}`);
}

/** Returns the warnings for a regression target. Rows whose target is not a number are skipped in training. */
export function targetWarnings(
  table: FileColumns,
  column: Column,
  prepared: NumberColumn,
  rows: Uint32Array,
): string[] {
  const problems = numberProblems(column, majorityFormat(column, table), prepared, rows, 'their rows are skipped');
  return problems.map((problem) => columnWarning(table, column, problem));
}

function problemsOf(table: FileColumns, column: Column, prepared: PreparedColumn, rows: Uint32Array): string[] {
  if (prepared.kind === 'number') return numberProblems(column, majorityFormat(column, table), prepared, rows);
  return prepared.kind === 'hashed' ? hashedProblems(column, prepared, rows) : categoryProblems(column, prepared, rows);
}

function columnWarning({ file }: FileColumns, { name }: Column, problem: string): string {
  return `${file}: column ${quoted(name)}: ${problem}`;
}

function share(count: number, rows: Uint32Array): string {
  return `${count} of ${rows.length} ${rows.length === 1 ? 'value' : 'values'} ${count === 1 ? 'is' : 'are'}`;
}

function countRows(rows: Uint32Array, matches: (row: number) => number): number {
  return rows.reduce((count, row) => count + matches(row), 0);
}

function countBeyond(values: Float64Array, center: number, distance: number): number {
  let count = 0;
  for (let at = 0; at < values.length; at++) if (Math.abs(values[at]! - center) > distance) count++;
  return count;
}

function categoryProblems(column: Column, prepared: CategoryColumn, rows: Uint32Array): string[] {
  const inputAt = categoryReader(column, prepared);
  const unseen = new Set<string>();
  let unseenCount = 0;
  let missingCount = 0;
  for (const row of rowsWhere(rows, (row) => inputAt(row) < 0)) {
    const text = column.cellAt(row);
    if (isMissing(text)) missingCount++;
    else {
      unseen.add(text === '\0' ? '...' : text);
      unseenCount++;
    }
  }
  const problems: string[] = [];
  if (unseenCount > 0) {
    const found = `${share(unseenCount, rows)} not among the known categories (${examples([...unseen])})`;
    problems.push(`${found}; the model ignores any value other than ${examples(prepared.values)}`);
  }
  return [...problems, ...unexpectedGaps(missingCount, rows)];
}

function hashedProblems(column: Column, prepared: HashedColumn, rows: Uint32Array): string[] {
  const hashIn = column.hashes(prepared.caseSensitive);
  const known = new Set(prepared.hashes);
  const filled = rowsWhere(rows, (row) => hashIn(row) !== null);
  const gaps = unexpectedGaps(prepared.missing ? 0 : rows.length - filled.length, rows);
  const unseen = prepared.buckets > 0 ? [] : rowsWhere(filled, (row) => !known.has(hashIn(row)!));
  if (unseen.length === 0) return gaps;
  const found = `${share(unseen.length, rows)} not among the ${known.size} known categories`;
  return [`${found}, such as the one at ${column.placeOf(unseen[0]!)}; the model ignores such values`, ...gaps];
}

function unexpectedGaps(count: number, rows: Uint32Array): string[] {
  return count > 0 ? [`${share(count, rows)} missing, but the reference data has no missing values`] : [];
}

function numberProblems(
  column: Column,
  format: CellFormat | null,
  prepared: NumberColumn,
  rows: Uint32Array,
  effect = prepared.missing ? 'read as missing' : 'replaced by the mean',
): string[] {
  const values = format === null ? new Float64Array(0) : column.presentNumbers(format, rows);
  const problems = [gapProblem(column, format, prepared, rows, rows.length - values.length, effect)];
  if (format !== null && values.length > 0) {
    problems.push(rangeProblem(column, format, prepared, rows, values) ?? mixedPercentProblem(column, format, rows));
  }
  return problems.filter((problem) => problem !== null);
}

/** Reports cells that cannot be parsed, and missing cells in a column that had none. */
function gapProblem(
  column: Column,
  format: CellFormat | null,
  { missing, unit }: NumberColumn,
  rows: Uint32Array,
  gaps: number,
  effect: string,
): string | null {
  if (gaps === 0) return null;
  const isGap = (text: string) => format === null || Number.isNaN(parseCell(text, format));
  const texts = column.format === null ? textsIn(column, rows).filter(({ text }) => isGap(text)) : [];
  const stray = column.stray ?? texts.find(({ text }) => !isMissingNumber(text));
  if (missing && stray === undefined) return null;
  const shown = stray ?? texts.find(({ text }) => text !== '');
  const example = shown === undefined ? '' : `, such as ${quoted(shown.text)} at ${shown.place}`;
  return `${share(gaps, rows)} missing or not a ${unit === 'date' ? 'date' : 'number'}${example} (${effect})`;
}

function rangeProblem(
  column: Column,
  format: CellFormat,
  prepared: NumberColumn,
  rows: Uint32Array,
  values: Float64Array,
): string | null {
  const { mean, deviation, maxDeviations } = prepared;
  const beyond = (deviations: number) => countBeyond(values, mean, deviations * deviation);
  const describe = (count: number, what: string, hint: string) => {
    const { text, place } = column.extremeCell(format, mean, rows)!;
    const limit = clipLimit(maxDeviations);
    const clipping = beyond(limit) > 0 ? `; values are clipped to ${limit} standard deviations` : '';
    const reference = `the reference data has ${statistics(prepared)}`;
    return `${share(count, rows)} ${what}, such as ${quoted(text)} at ${place} (${reference})${clipping}; ${hint}`;
  };
  const distant = (deviations: number) => `more than ${deviations} standard deviations from the mean`;

  const unit = unitOf(column, format);
  if (prepared.unit === 'date' && unit !== 'date') {
    return describe(values.length, 'not written as a date', 'write dates as YYYY-MM-DD, not as serial numbers');
  }
  // Skip this check if `maxDeviations` is missing, because such preprocessing settings do not record the unit either.
  if (unit === 'date' && prepared.unit !== 'date' && maxDeviations !== undefined) {
    return describe(values.length, 'written as a date', 'write numbers in this column');
  }
  const shifted = beyond(SHIFT_DEVIATIONS);
  if (prepared.unit === 'percent' && unit !== 'percent' && shifted > 0) {
    return describe(shifted, distant(SHIFT_DEVIATIONS), 'add the % sign, or write fractions');
  }
  if (shifted >= Math.max(MIN_SHIFTED_VALUES, MIN_SHIFTED_SHARE * values.length)) {
    return describe(shifted, distant(SHIFT_DEVIATIONS), 'check the unit and the format');
  }
  const limit = maxDeviations === undefined ? MIN_CLIP_DEVIATIONS : rangeLimit(maxDeviations, MIN_OUTLIER_DEVIATIONS);
  const outliers = beyond(limit);
  if (outliers > 0) return describe(outliers, distant(limit), 'no change is needed if such values are real');
  const factor = unit === 'date' ? null : unitFactor(prepared, values, unit === 'percent' && prepared.unit !== unit);
  if (factor === null) return null;
  const ratio = Number(Math.max(factor, 1 / factor).toPrecision(2));
  const scale = `on a scale about ${ratio} times ${factor > 1 ? 'larger' : 'smaller'}`;
  return describe(values.length, scale, 'check the unit and the format');
}

/**
 * Returns the factor by which the values appear to be rescaled, or null. This detects a change of unit even if the
 * values stay within the reference range.
 */
function unitFactor(
  { mean, deviation }: NumberColumn,
  values: Float64Array,
  hasNewPercentSign: boolean,
): number | null {
  const ownMean = meanOf(values);
  const factor = ownMean / mean;
  if (!(factor > 0) || Math.abs(ownMean - mean) < deviation / 2) return null;
  if (hasNewPercentSign && factor < 0.1) return factor;
  const magnitude = Math.max(factor, 1 / factor);
  // A few values suffice for a factor such as that between grams and kilograms.
  if (magnitude < MIN_UNIT_FACTOR || values.length < (magnitude > 50 ? MIN_SHIFTED_VALUES : MIN_RESCALED_VALUES))
    return null;
  if (magnitude < 5 && Math.abs(ownMean - mean) < deviation) return null;
  const agreement = momentsOf(values).deviation / deviation / factor;
  const tolerance = magnitude > 50 ? 5 : 1.4;
  return agreement < tolerance && agreement > 1 / tolerance ? factor : null;
}

function mixedPercentProblem(column: Column, format: CellFormat, rows: Uint32Array): string | null {
  if (column.format !== null || !column.texts.some(({ text }) => text.endsWith('%'))) return null;
  const isBare = (text: string) => !text.endsWith('%') && Math.abs(parseCell(text, format)) > 1;
  const bare = textsIn(column, rows).find(({ text }) => isBare(text));
  if (bare === undefined) return null;
  const count = countRows(
    rows,
    column.codes(({ text }) => Number(isBare(text))),
  );
  const example = `such as ${quoted(bare.text)} at ${bare.place}`;
  return `${share(count, rows)} without the % sign that others have, ${example}; write all of them in the same way`;
}
