import { MurmurError } from '../../support/errors.ts';
import type { DataFields } from '../data-source.ts';
import type { Dataset } from '../dataset.ts';
import { unknownClass } from '../own-shard.ts';
import { type Reading, readCell } from './cells.ts';
import { Column } from './column.ts';
import { type ColumnType, columnFinder, resolveColumnTypes, unknownColumn } from './column-types.ts';
import { hasLeadingZeros, textsIn } from './prepare-columns.ts';
import { type FileColumns, majorityReading, readingOf, requireNumbers } from './readings.ts';
import { countsRows, isNamedIndex } from './row-index.ts';
import { mergeSpellings } from './spellings.ts';
import { spreadOf } from './spread.ts';
import type { TableRows } from './table-rows.ts';
import { textFinder } from './table-samples.ts';
import { quoted } from './wording.ts';

/** So few different whole numbers are classes. */
const FEW_NUMBERS = 20;
/** In a column that is called so they are, whatever their number. */
const CLASS_NAMES = /^(labels?|class(es)?|category)$/i;
const USUAL_NAMES = /^(label|target|class|y)$/i;
const MAX_CLASSES = 1024;
/** Texts that stand for a class come again; names do not. */
const ROWS_PER_CLASS = 2;
/** The longest class name that a model file stores. */
const MAX_CLASS_LENGTH = 200;
/** Rows by which a column is recognized as an index before the table is read. */
const SAMPLED_ROWS = 1000;
/** Consecutive integers in fewer rows may well be classes. */
const MIN_COUNTED_ROWS = FEW_NUMBERS + 1;

/** What a network learns to say of a row. */
export interface Target {
  /** Of the classes in the order of the outputs; null where it is a number. */
  readonly classes: string[] | null;
  readonly scale: { readonly mean: number; readonly deviation: number } | null;
  /** Describes the spellings of classes that were merged, if any. */
  readonly merged?: string | null;
}

/** What the user has said about the target column. */
export interface TargetOptions {
  readonly task: string | undefined;
  readonly type: ColumnType | undefined;
  /** Whether `data.target` names the column. */
  readonly isNamed: boolean;
}

/** Which column a network is to learn, and why where nobody said so. Throws CONFIG_INVALID. */
export function targetColumn(
  rows: TableRows,
  { target, columns }: Pick<DataFields, 'target' | 'columns'>,
): { index: number; note: string | null } {
  const { names } = rows;
  if (target !== undefined) {
    const found = columnFinder(names.map((name, index) => ({ name, index })))(target);
    const index = found?.index ?? names.findIndex((name) => name.toLowerCase() === target.trim().toLowerCase());
    if (index < 0) throw unknownColumn('data.target', target, names);
    return { index, note: null };
  }
  const types = resolveColumnTypes(names, columns);
  const usual = names.flatMap((name, at) => (USUAL_NAMES.test(name) && types.get(at) !== 'drop' ? [at] : []));
  if (usual.length === 1) return { index: usual[0]!, note: null };
  const indexes = new Set(rows.indexColumns);
  const index = names.findLastIndex((_, at) =>
    types.has(at) ? types.get(at) !== 'drop' : !indexes.has(at) && !looksLikeIndex(rows, at),
  );
  if (index < 0) throw invalid('every column is an index or is dropped', 'name the column to predict');
  const which = index === names.length - 1 ? 'the last column' : 'the last column that is not an index or dropped';
  return { index, note: `learns ${which}, ${names[index]}: name another one with data.target` };
}

function looksLikeIndex({ names, head }: TableRows, at: number): boolean {
  const column = new Column(names[at]!, { readingOf: () => null, certainReading: () => null, placeOf: () => '' });
  for (const cells of head.slice(0, SAMPLED_ROWS)) column.append(cells[at] ?? '', '');
  return isNamedIndex(column) || (column.count >= MIN_COUNTED_ROWS && countsRows(column));
}

/** A column to learn, in one of the files. */
export interface LabeledRows {
  readonly table: FileColumns;
  readonly column: Column;
  readonly rows: Uint32Array;
  /** The class names in the order that the file declares. */
  readonly classOrder?: readonly string[] | undefined;
}

/**
 * Whether a column holds classes or numbers, and which. The first file decides; a class may be in any.
 *
 * @param train rows of the first file by which numbers are scaled
 * @throws CONFIG_INVALID where there is nothing to learn, DATA_CORRUPT
 */
export function targetOf(files: readonly LabeledRows[], train: Uint32Array, options: TargetOptions): Target {
  const [{ table, column, classOrder }] = files as [LabeledRows];
  const { type, isNamed } = options;
  const isGuessed = !isNamed && !USUAL_NAMES.test(column.name);
  const refuse = (problem: string, hint: string) => {
    const guess = isGuessed ? '; it was guessed to be the target because it is the last column' : '';
    return invalid(`the column ${quoted(column.name)} ${problem}${guess}`, hint);
  };
  const constantHint = 'name another column with data.target, or read more rows if the table is sorted by this one';
  if (type === 'drop') throw refuse('is also dropped by data.columns', 'remove it there, or name another target');
  if (isGuessed && type === undefined && column.count >= MIN_COUNTED_ROWS && countsRows(column)) {
    throw refuse('numbers the rows', 'name the column to predict with data.target');
  }
  const isCategory = type === 'category' || type === 'case-sensitive-category';
  const task = type === undefined ? options.task : isCategory ? 'classification' : 'regression';
  const isText = column.reading === null && task !== 'regression' && hasLeadingZeros(column);
  const reading = isText ? null : targetReading(table, column, type);
  if (reading === null) {
    if (files.some((each) => each.column.reading !== null)) {
      throw refuse(`has over ${MAX_CLASSES} different values`, 'name a column with classes or numbers');
    }
    const texts = files.flatMap((each) => textsIn(each.column, each.rows));
    // Classes that the file declares are distinct, even if they differ only in case.
    const isCaseSensitive = type === 'case-sensitive-category' || classOrder !== undefined;
    const { values: classes, merged } = mergeSpellings(texts, isCaseSensitive);
    const rows = files.reduce((sum, each) => sum + each.rows.length, 0);
    if (classes.length > Math.max(2, rows / ROWS_PER_CLASS)) {
      throw refuse(`has ${classes.length} different texts in ${rows} rows`, 'name a column with classes');
    }
    if (classes.length === 1) throw refuse(`is ${quoted(classes[0]!)} in all rows that are read`, constantHint);
    if (classes.length > MAX_CLASSES) {
      throw refuse(`has over ${MAX_CLASSES} different texts`, 'name a column with classes or numbers');
    }
    if (classes.some(({ length }) => length > MAX_CLASS_LENGTH)) {
      throw refuse(`has texts of over ${MAX_CLASS_LENGTH} characters`, 'name a column with classes or numbers');
    }
    if (classOrder !== undefined) {
      const rank = new Map(classOrder.map((name, at) => [name, at]));
      classes.sort((a, b) => (rank.get(a) ?? rank.size) - (rank.get(b) ?? rank.size));
    }
    return { classes, scale: null, merged };
  }
  const classes = numberClasses(files, reading, task);
  if (classes !== null && classes.length > 1) return { classes, scale: null };
  const spread = spreadOf(column.numbers(reading), train);
  if (spread === null || spread.deviation === 0) {
    throw refuse(`is ${quoted(column.cellAt(train[0]!))} in all rows that are read`, constantHint);
  }
  if (!Number.isFinite(spread.deviation)) throw refuse('has numbers that are too large to standardize', 'rescale them');
  return { classes: null, scale: { mean: spread.mean, deviation: spread.deviation } };
}

/** Null if the target's cells are class names. Whole numbers are still read as numbers, so that 1 and 1.0 are one class. */
function targetReading(table: FileColumns, column: Column, type: ColumnType | undefined): Reading | null {
  if (type === undefined) return readingOf(column, table);
  if (type === 'number') return requireNumbers(column, table);
  const isWhole = column.reading === null && column.texts.every(({ text }) => /^-?\d+(\.0)?$/.test(text));
  return isWhole ? { kind: 'number', decimal: '.' } : null;
}

/**
 * What the rows that all peers have say that there is to learn, for those that only this one has.
 *
 * @throws CONFIG_INVALID where some are of another class, DATA_CORRUPT where they are texts and not numbers
 */
export function targetAsIn({ task, preparation }: Dataset, { table, column, rows }: LabeledRows): Target {
  const { outputs, scale = [] } = preparation!;
  if (task === 'regression') {
    requireNumbers(column, table);
    return { classes: null, scale: scale[0]! };
  }
  const target = { classes: outputs!, scale: null };
  const valueIn = targetReader(table, column, target);
  const strange = rows.find((row) => Number.isNaN(valueIn(row)));
  if (strange === undefined) return target;
  throw unknownClass(
    'data.testPath',
    `${table.file}, ${column.placeOf(strange)}, column ${quoted(column.name)},`,
    column.cellAt(strange),
    outputs!,
  );
}

/** Null where a column has numbers to be said as such. */
function numberClasses(files: readonly LabeledRows[], reading: Reading, task?: string): string[] | null {
  if (task === 'regression') return null;
  if (reading.kind === 'date' || files.some(({ column }) => column.reading !== null)) return null;
  const texts = files.flatMap(({ column, rows }) => textsIn(column, rows));
  const present = texts.map(({ text }) => readCell(text, reading)).filter((number) => !Number.isNaN(number));
  const numbers = [...new Set(present)].sort((a, b) => a - b);
  return areClasses(numbers, task === 'classification' || CLASS_NAMES.test(files[0]!.column.name))
    ? numbers.map(String)
    : null;
}

function areClasses(numbers: readonly number[], areCalledSo: boolean): boolean {
  return (
    numbers.length <= (areCalledSo ? MAX_CLASSES : FEW_NUMBERS) && numbers.every((number) => Number.isInteger(number))
  );
}

/** What is right of each row: the number of its class, or the scaled number; NaN where it does not say. Throws DATA_CORRUPT. */
export function targetReader(table: FileColumns, column: Column, { classes, scale }: Target): (row: number) => number {
  if (classes === null) {
    const reading = requireNumbers(column, table);
    const valueIn = reading === null ? () => Number.NaN : column.numbers(reading);
    return (row) => (valueIn(row) - scale!.mean) / scale!.deviation;
  }
  const placeOf = textFinder(classes);
  // Classes that are whole numbers may be written in other ways, such as 1,0 or 1e0.
  const areNumbers = classes.every((name) => /^(0|-?[1-9]\d*)$/.test(name));
  const reading = areNumbers ? majorityReading(column, table) : null;
  const classOf = (text: string) => {
    const number = reading === null ? Number.NaN : readCell(text, reading);
    const place = placeOf(Number.isNaN(number) ? text : String(number));
    return place < 0 ? Number.NaN : place;
  };
  return column.reading === null ? column.codes(({ text }) => classOf(text)) : (row) => classOf(column.cellAt(row));
}

function invalid(problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'CONFIG_INVALID', field: 'data.target', problem, hint });
}
