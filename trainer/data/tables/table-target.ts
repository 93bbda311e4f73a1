import { MurmurError } from '../../../src/support/errors.ts';
import type { DataFields } from '../data-source.ts';
import { lookLikeQuantities, QUANTITIES_NOTE } from '../integer-targets.ts';
import { type Reference, unknownClass } from '../reference.ts';
import { type CellFormat, POINT, parseCell } from './cells.ts';
import { Column } from './column.ts';
import { type ColumnType, positionFinder, resolveColumnTypes, unknownColumn } from './column-types.ts';
import { type FileColumns, holdsDurations, inferFormat, majorityFormat, requireNumbers } from './infer-format.ts';
import type { TargetDistance } from './integer-codes.ts';
import { hasLeadingZeros, textsIn } from './prepare-columns.ts';
import { countsRows, isNamedIndex } from './row-index.ts';
import { CASES_NOTE, hasFrequentCases, mergeSpellings } from './spellings.ts';
import { spreadOf } from './spread.ts';
import type { TableRows } from './table-rows.ts';
import { textFinder } from './table-samples.ts';
import { quoted } from './wording.ts';

/** An integer target with at most this many distinct values is treated as classes. */
const FEW_NUMBERS = 20;
/** An integer target with one of these names is treated as classes even if it has more distinct values. */
const CLASS_NAMES = /^(labels?|class(es)?|category)$/i;
const USUAL_NAMES = /^(label|target|class|y)$/i;
const MAX_CLASSES = 1024;
/**
 * A target is treated as classes only if it averages at least this many rows per value, which rules out names and IDs.
 */
const ROWS_PER_CLASS = 2;
/** The longest class name that a model file stores. */
const MAX_CLASS_LENGTH = 200;
/** The number of rows that are inspected to recognize an index column before the table is read. */
const SAMPLED_ROWS = 1000;
/** With fewer rows than this, consecutive integers could be classes instead of row numbers. */
const MIN_COUNTED_ROWS = FEW_NUMBERS + 1;

/** How the target column is interpreted. */
export interface Target {
  /** The class names in output order. Null for regression. */
  readonly classes: string[] | null;
  readonly scale: { readonly mean: number; readonly deviation: number } | null;
  /** Explains a guess, such as which spellings of classes were merged. */
  readonly note?: string | null;
}

/** The user's settings for the target column. */
export interface TargetOptions {
  readonly task: string | undefined;
  readonly type: ColumnType | undefined;
  /** Whether `data.target` names the column. */
  readonly isNamed: boolean;
  /** See `readAsStored`. */
  readonly isLegacy: boolean;
}

/** Selects the target column. If the choice is a guess, a note explains it. Throws CONFIG_INVALID. */
export function targetColumn(
  rows: TableRows,
  { target, columns }: Pick<DataFields, 'target' | 'columns'>,
): { index: number; notes: string[] } {
  const { names } = rows;
  if (target !== undefined) {
    const found = positionFinder(names)(target);
    const index = found ?? names.findIndex((name) => name.toLowerCase() === target.trim().toLowerCase());
    if (index < 0) throw unknownColumn('data.target', target, names);
    return { index, notes: [] };
  }
  const types = resolveColumnTypes(names, columns);
  const usual = names.flatMap((name, at) => (USUAL_NAMES.test(name) && types.get(at) !== 'drop' ? [at] : []));
  if (usual.length === 1) return { index: usual[0]!, notes: [] };
  const indexes = new Set(rows.indexColumns);
  const index = names.findLastIndex((_, at) =>
    types.has(at) ? types.get(at) !== 'drop' : !indexes.has(at) && !looksLikeIndex(rows, at),
  );
  if (index < 0) throw invalid('every column is an index or is dropped', 'set data.target to the column to predict');
  const which = index === names.length - 1 ? 'the last column' : 'the last column that is not an index or dropped';
  const note = `using ${names[index]} as the target because it is ${which}; set data.target to choose another`;
  return { index, notes: [note] };
}

function looksLikeIndex({ names, head }: TableRows, at: number): boolean {
  const column = new Column(names[at]!, { inferFormat: () => null, unambiguousFormat: () => null, placeOf: () => '' });
  for (const cells of head.slice(0, SAMPLED_ROWS)) column.append(cells[at] ?? '', '');
  return isNamedIndex(column) || (column.count >= MIN_COUNTED_ROWS && countsRows(column));
}

/** The rows of one split, and the target column of their file. */
export interface LabeledRows {
  readonly table: FileColumns;
  readonly column: Column;
  readonly rows: Uint32Array;
  /** The class names in the order that the file declares. */
  readonly classOrder?: readonly string[] | undefined;
}

/**
 * Infers whether the target column holds classes or regression values. The first file determines the type, and the
 * classes are collected from all files.
 *
 * @param train the rows of the first file that are used to standardize a regression target
 * @throws CONFIG_INVALID if the column cannot be a target, DATA_CORRUPT
 */
export function targetOf(files: readonly LabeledRows[], train: Uint32Array, options: TargetOptions): Target {
  const [{ table, column, classOrder }] = files as [LabeledRows];
  const { type, isNamed, isLegacy } = options;
  const isGuessed = !isNamed && !USUAL_NAMES.test(column.name);
  const refuse = (problem: string, hint: string) => {
    const guess = isGuessed ? ' (it is the default target because it is the last column)' : '';
    return invalid(`the column ${quoted(column.name)} ${problem}${guess}`, hint);
  };
  const constantHint = 'choose another column with data.target, or raise data.train if it is set';
  const otherColumnHint = 'set data.target to a column of classes or numbers';
  if (type === 'drop') throw refuse('is set to "drop" in data.columns', 'remove that entry, or choose another target');
  if (isGuessed && type === undefined && column.count >= MIN_COUNTED_ROWS && countsRows(column)) {
    throw refuse('holds row numbers', 'set data.target to the column to predict');
  }
  const isCategory = type === 'category' || type === 'case-sensitive-category';
  const task = type === undefined ? options.task : isCategory ? 'classification' : 'regression';
  const hasFewDurations =
    holdsDurations(column) && (isLegacy || task === 'classification' || column.texts.length <= FEW_NUMBERS);
  const isText = column.format === null && task !== 'regression' && (hasLeadingZeros(column) || hasFewDurations);
  const format = isText ? null : targetFormat(table, column, type);
  if (format === null) {
    if (files.some((each) => each.column.format !== null)) {
      throw refuse(`has more than ${MAX_CLASSES} distinct values`, otherColumnHint);
    }
    const texts = files.flatMap((each) => textsIn(each.column, each.rows));
    // Classes that the file declares are distinct, even if they differ only in case.
    const isCaseSensitive = type === 'case-sensitive-category' || classOrder !== undefined;
    const keepsCases = !isCaseSensitive && type === undefined && !isLegacy && hasFrequentCases(texts);
    const { values: classes, merged } = mergeSpellings(texts, isCaseSensitive || keepsCases);
    const rows = files.reduce((sum, each) => sum + each.rows.length, 0);
    if (classes.length > Math.max(2, rows / ROWS_PER_CLASS)) {
      throw refuse(
        `has ${classes.length} distinct values in ${rows} rows, which is too many for classes`,
        otherColumnHint,
      );
    }
    if (classes.length === 1) throw refuse(`is ${quoted(classes[0]!)} in every row that was read`, constantHint);
    if (classes.length > MAX_CLASSES) {
      throw refuse(`has more than ${MAX_CLASSES} distinct values`, otherColumnHint);
    }
    if (classes.some(({ length }) => length > MAX_CLASS_LENGTH)) {
      throw refuse(`has values longer than ${MAX_CLASS_LENGTH} characters`, otherColumnHint);
    }
    if (classOrder !== undefined) {
      const rank = new Map(classOrder.map((name, at) => [name, at]));
      classes.sort((a, b) => (rank.get(a) ?? rank.size) - (rank.get(b) ?? rank.size));
    }
    return { classes, scale: null, note: keepsCases ? CASES_NOTE : merged };
  }
  const classes = numberClasses(files, format, task);
  const isOpen = task === undefined && !isLegacy && !CLASS_NAMES.test(column.name);
  const areQuantities = isOpen && classes !== null && lookLikeQuantities(classes.map(Number));
  if (classes !== null && classes.length > 1 && !areQuantities) return { classes, scale: null };
  const spread = spreadOf(column.presentNumbers(format, train), train.length);
  if (spread === null || spread.deviation === 0) {
    throw refuse(`is ${quoted(column.cellAt(train[0]!))} in every row that was read`, constantHint);
  }
  if (!Number.isFinite(spread.deviation)) throw refuse('has numbers that are too large to standardize', 'rescale them');
  return {
    classes: null,
    scale: { mean: spread.mean, deviation: spread.deviation },
    note: areQuantities ? QUANTITIES_NOTE : null,
  };
}

/**
 * Returns the target's number format, or null for class names. Integer classes are parsed, so that 1 and 1.0 are equal.
 */
function targetFormat(table: FileColumns, column: Column, type: ColumnType | undefined): CellFormat | null {
  if (type === undefined) return inferFormat(column, table);
  if (type === 'number') return requireNumbers(column, table);
  const isWhole = column.format === null && column.texts.every(({ text }) => /^-?\d+(\.0)?$/.test(text));
  return isWhole ? POINT : null;
}

/**
 * Interprets the target of a table with the classes or scale of a reference.
 *
 * @throws CONFIG_INVALID if a row has an unknown class, DATA_CORRUPT if a regression target holds text
 */
export function targetAsIn({ task, preparation, field }: Reference, files: readonly LabeledRows[]): Target {
  const { outputs, scale = [] } = preparation;
  if (task === 'regression') {
    for (const { table, column } of files) requireNumbers(column, table);
    return { classes: null, scale: scale[0]! };
  }
  const target = { classes: outputs!, scale: null };
  for (const { table, column, rows } of files) {
    const valueIn = targetReader(table, column, target);
    const strange = rows.find((row) => Number.isNaN(valueIn(row)));
    if (strange === undefined) continue;
    const place = `${table.file}, ${column.placeOf(strange)}, column ${quoted(column.name)},`;
    throw unknownClass(field, place, column.cellAt(strange), outputs!);
  }
  return target;
}

/** Returns the class names of a numeric target column, or null if it is a regression target. */
function numberClasses(files: readonly LabeledRows[], format: CellFormat, task?: string): string[] | null {
  if (task === 'regression') return null;
  if (format.kind !== 'number' || files.some(({ column }) => column.format !== null)) return null;
  const texts = files.flatMap(({ column, rows }) => textsIn(column, rows));
  const present = texts.map(({ text }) => parseCell(text, format)).filter((number) => !Number.isNaN(number));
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

/**
 * Returns a function that gives a row's class index or standardized target, or NaN if it has none. Throws DATA_CORRUPT.
 */
export function targetReader(table: FileColumns, column: Column, { classes, scale }: Target): (row: number) => number {
  if (classes === null) {
    const format = requireNumbers(column, table);
    const valueIn = format === null ? () => Number.NaN : column.numbers(format);
    return (row) => (valueIn(row) - scale!.mean) / scale!.deviation;
  }
  const classOf = classFinder(table, column, classes);
  return column.format === null ? column.codes(({ text }) => classOf(text)) : (row) => classOf(column.cellAt(row));
}

/** Returns a function that gives the index of the class that a cell names, or NaN. */
export function classFinder(table: FileColumns, column: Column, classes: readonly string[]): (text: string) => number {
  const placeOf = textFinder(classes);
  // Classes that are whole numbers may be written in other ways, such as 1,0 or 1e0.
  const areNumbers = classes.every((name) => /^(0|-?[1-9]\d*)$/.test(name));
  const format = areNumbers ? majorityFormat(column, table) : null;
  return (text) => {
    const number = format === null ? Number.NaN : parseCell(text, format);
    const place = placeOf(Number.isNaN(number) ? text : String(number));
    return place < 0 ? Number.NaN : place;
  };
}

/** Classes differ by 1 or 0. Numbers differ by their distance, which outliers sway less than its square. */
export function targetDistance({ table, column }: LabeledRows, target: Target): TargetDistance {
  const valueIn = targetReader(table, column, target);
  const most = target.classes === null ? Number.POSITIVE_INFINITY : 1;
  return (row, other) => Math.min(most, Math.abs(valueIn(row) - valueIn(other)));
}

function invalid(problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'CONFIG_INVALID', field: 'data.target', problem, hint });
}
