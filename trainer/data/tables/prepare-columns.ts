import { configError, type MurmurError } from '../../../src/support/errors.ts';
import { countProgress } from '../../../src/support/progress.ts';
import { inputCountOf } from '../check-sample-shape.ts';
import type { DataLoss } from '../data-loss.ts';
import type { DataFields } from '../data-source.ts';
import { unreadable } from '../read-file.ts';
import { type CellFormat, isMissing, isMissingNumber } from './cells.ts';
import { type Column, type DistinctValue, MAX_DISTINCT } from './column.ts';
import type { ColumnSummary, ColumnType } from './column-types.ts';
import { droppedColumns } from './dropped-columns.ts';
import { type FileColumns, holdsDurations, inferFormat, requireNumbers, unitOf } from './infer-format.ts';
import { actsAsCodes, type TargetDistance } from './integer-codes.ts';
import { requireNoLostNumbers } from './lost-numbers.ts';
import { type CategoryCounts, countCategories, hashedColumns, valuesRepeat } from './many-categories.ts';
import { holdsSubjects, isKey, isSubjectKey, rowIndexReason } from './row-index.ts';
import { CASES_NOTE, hasFrequentCases, mergeSpellings } from './spellings.ts';
import { spreadOf } from './spread.ts';
import { MAX_CATEGORIES, MAX_TEXT_LENGTH, type PreparedColumn, widthOf } from './table-preparation.ts';
import { examples, quoted, statistics, truncated } from './wording.ts';

/** A column with fewer rows per value is categorical only if `valuesRepeat`, which rules out names and comments. */
const ROWS_PER_CATEGORY = 2;
/**
 * A shared file has to leave room for the categories that only the sites have if this share of a column's cells have a
 * value of their own, and the column has more than `FEW_CATEGORIES`. With fewer, such a value is more likely a typo.
 */
const MAX_UNSEEN_SHARE = 0.01;
const FEW_CATEGORIES = 32;
/**
 * A column is free text if most of its distinct values are phrases that appear only once, and there are at least this
 * many such phrases.
 */
const MIN_UNIQUE_PHRASES = 10;
/** Phrases are names, such as those of products, if at least this share of them appear more than once. */
const MIN_REPEATED_VALUES = 0.05;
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
  /** Which columns hold no information, which types are guessed, and which spellings are merged. */
  readonly notes: readonly string[];
  readonly losses: readonly DataLoss[];
}

/** The rows from which the preprocessing is inferred. */
export interface KnownRows {
  readonly table: FileColumns;
  readonly column: Column;
  readonly rows: Uint32Array;
  /** Whether the rows are those of a shared file, while the model is trained on private ones. */
  readonly isSample: boolean;
  readonly distance: TargetDistance;
  /** See `readAsStored`. */
  readonly isLegacy?: boolean;
  /**
   * Whether to use only what the models of stored manifests and checkpoints up to version 0.24 have inputs for: no keys,
   * no integer codes, and categories only if there are few.
   */
  readonly isNarrow?: boolean;
}

type ColumnTypesByPosition = ReadonlyMap<number, ColumnType>;

/** Whether a column becomes a model input or is dropped. Counted categories are hashed once all columns are known. */
type Decision =
  | { readonly inputs: readonly (PreparedColumn | CategoryCounts)[]; readonly note?: string | null }
  | { readonly type: ColumnSummary['type']; readonly dropped: string; readonly isLoss?: boolean };

const WITHOUT_INPUTS: Decision = { type: 'category', dropped: "has no inputs in the manifest's model", isLoss: true };

/**
 * Infers the type and preprocessing of each input column from the training rows.
 *
 * @param types the user's overrides, by column position
 * @throws DATA_CORRUPT if a numeric column has an ambiguous or non-numeric cell, CONFIG_INVALID if a column cannot have
 * the requested type
 */
export function prepareColumns(
  known: KnownRows,
  types: ColumnTypesByPosition,
  planned: DataFields['planned'],
): PreparedColumns {
  const modelInputs = known.isLegacy && planned ? inputCountOf(planned.topology) : undefined;
  const fits = ({ columns }: PreparedColumns) => columns.reduce((sum, each) => sum + widthOf(each), 0) === modelInputs;
  const all = inferColumns(known, types);
  if (modelInputs === undefined || fits(all)) return all;
  const narrow = inferColumns({ ...known, isNarrow: true }, types);
  return fits(narrow) ? narrow : all;
}

function inferColumns(known: KnownRows, types: ColumnTypesByPosition): PreparedColumns {
  const { table, column: target } = known;
  const decisions = new Map<Column, Decision>();
  // Each time pandas or R reads a table and saves it again, the table gains another leading index.
  let leadingIndexes = 0;
  using progress = countProgress('preparing the table', 'column', table.columns.length);
  for (const [position, column] of table.columns.entries()) {
    progress.advance();
    if (column === target) continue;
    const mayBeIndex = position === leadingIndexes && table.columns.length - position > 2;
    const decision = decide(known, column, types.get(position), mayBeIndex);
    if (mayBeIndex && 'dropped' in decision && decision.type === 'index') leadingIndexes++;
    decisions.set(column, decision);
  }
  const counted = [...decisions.values()].flatMap((each) =>
    'inputs' in each ? each.inputs.filter((input) => 'counts' in input) : [],
  );
  const hashed = hashedColumns(counted, known.isSample).values();
  const columns: PreparedColumn[] = [];
  const summaries: ColumnSummary[] = [];
  const notes: string[] = [];
  const lost: ColumnSummary[] = [];
  for (const [{ name }, decision] of decisions) {
    if ('dropped' in decision) {
      summaries.push({ name, type: decision.type, role: 'dropped', inputs: 0, detail: decision.dropped });
      if (decision.isLoss) lost.push(summaries.at(-1)!);
      else notes.push(`dropped column ${quoted(name)} because it ${decision.dropped}`);
    } else {
      const inputs = decision.inputs.map((input) => ('counts' in input ? hashed.next().value! : input));
      columns.push(...inputs);
      summaries.push(inputSummary(inputs));
      if (decision.note) notes.push(`column ${quoted(name)}: ${decision.note}`);
    }
  }
  if (columns.length > 0) {
    const losses = droppedColumns(table.file, table.columns.length, lost, 'set its type in data.columns to use it');
    return { columns, summaries, notes: truncated(notes, MAX_NOTES, 'notes on columns'), losses };
  }
  const reasons =
    summaries
      .slice(0, 3)
      .map(({ name, detail }) => `${quoted(name)} ${detail}`)
      .join('; ') || `the only column is the target ${target.name}`;
  const hint = 'add a column with numbers or categories, or set the type of one in data.columns';
  throw unreadable(table.file, 'columns', `no column can be used as an input (${reasons})`, hint);
}

/** Describes a column by the last of its encodings. */
export function inputSummary(encodings: readonly PreparedColumn[]): ColumnSummary {
  const column = encodings.at(-1)!;
  const common = { role: 'input', inputs: encodings.reduce((sum, each) => sum + widthOf(each), 0) } as const;
  const gaps = column.missing ? '; has missing values' : '';
  const { name } = column;
  if (column.kind === 'hashed') {
    const others = column.buckets > 0 ? `, and ${column.buckets} inputs that the others share` : '';
    return { name, type: 'category', ...common, detail: `${column.hashes.length} categories${others}${gaps}` };
  }
  if (column.kind === 'category') return { name, type: 'category', ...common, detail: examples(column.values) + gaps };
  return { name, type: column.unit === 'date' ? 'date' : 'number', ...common, detail: statistics(column) + gaps };
}

/** Whether a column holds codes: strings of digits, some of which have a leading zero. */
export function hasLeadingZeros({ texts }: Column): boolean {
  const isCode = ({ text }: DistinctValue) => /^0\d+(-\d{4})?$/.test(text) && /[1-9]/.test(text);
  return texts.some(isCode) && !texts.some(({ text }) => /^[-+]\d|\d[.,]\d/.test(text));
}

/** Whether the values of a column repeat enough to be categories, if it is not numeric. */
export function hasCategories(column: Column, rows: Uint32Array): boolean {
  return (
    valuesRepeat(countCategories(column, rows, false)) && 'inputs' in categoriesOf({ rows, isSample: false }, column)
  );
}

function decide(known: KnownRows, column: Column, type: ColumnType | undefined, mayBeIndex: boolean): Decision {
  if (type === 'drop') return { type: 'unparsed', dropped: 'is set to "drop" in data.columns' };
  if (type === 'number') return numbersOf(known, column, requireNumbers(column, known.table));
  if (type !== undefined) return categoriesOf(known, column, type);
  const indexReason = rowIndexReason(column, mayBeIndex);
  if (!known.isLegacy && holdsSubjects(column)) {
    return { type: 'index', dropped: indexReason ?? 'identifies subjects' };
  }
  if (indexReason !== null) {
    const keys = isKey(column) ? categoriesOf(known, column) : null;
    const repeats = keys !== null && 'inputs' in keys;
    const isUsed = repeats && !isSubjectKey(column) && !known.isNarrow;
    return isUsed ? keys : { type: 'index', dropped: indexReason, isLoss: repeats };
  }
  const isPostalCode = POSTAL_CODE_NAMES.some((pattern) => pattern.test(column.name));
  if (isPostalCode || hasLeadingZeros(column)) return codesOf(known, column);
  const format = known.isLegacy && holdsDurations(column) ? null : inferFormat(column, known.table);
  if (format === null) {
    const categories = categoriesOf(known, column);
    const isLost = 'dropped' in categories && categories.type === 'text';
    if (isLost && !known.isLegacy) requireNoLostNumbers(known.table.file, column);
    return categories;
  }
  const numbers = numbersOf(known, column, format);
  return format.kind === 'number' && !known.isNarrow ? withCodes(known, column, format, numbers) : numbers;
}

/** See `actsAsCodes`. */
export function holdsCodes(known: Omit<KnownRows, 'isSample'>, column: Column, format: CellFormat): boolean {
  const { table, column: target, rows, distance } = known;
  const isCopy = (row: number, other: number) =>
    table.columns.length > 2 && table.columns.every((each) => each === target || each.isSameIn(row, other));
  return actsAsCodes(column.numbers(format), rows, distance, isCopy);
}

/** Adds categories to a column of integers that act as codes. The number stays an input, in case it is a quantity too. */
function withCodes(known: KnownRows, column: Column, format: CellFormat, numbers: Decision): Decision {
  if ('dropped' in numbers || !holdsCodes(known, column, format)) return numbers;
  const codes = categoriesOf(known, column);
  if ('dropped' in codes) return numbers;
  const note = 'the target depends on the exact value, so the values are also treated as categories';
  return {
    inputs: [...numbers.inputs, ...codes.inputs],
    note: `${note}; set it to "number" in data.columns to prevent that`,
  };
}

function numbersOf(known: KnownRows, column: Column, format: CellFormat | null): Decision {
  const { table, rows } = known;
  const spread = format === null ? null : spreadOf(column.presentNumbers(format, rows), rows.length);
  if (format === null || spread === null) return { type: 'empty', dropped: 'is empty' };
  const { mean, deviation, missing, maxDeviations } = spread;
  if (!Number.isFinite(deviation)) {
    const hint = 'correct the cell, or drop the column with data.columns';
    const { text, place } = column.extremeCell(format, 0, rows)!;
    throw unreadable(table.file, place, `${column.name} is ${quoted(text)}, which is too large to standardize`, hint);
  }
  // Treat a column as constant if it varies only by rounding errors.
  if (deviation <= Math.abs(mean) * 1e-12) {
    return missing ? categoriesOf(known, column) : { type: 'number', dropped: 'is the same in all rows' };
  }
  const unit = unitOf(column, format);
  return {
    inputs: [{ kind: 'number', name: column.name, mean, deviation, missing, maxDeviations, ...(unit && { unit }) }],
    note: format.kind === 'duration' ? 'the times are read as seconds' : null,
  };
}

function codesOf(known: KnownRows, column: Column): Decision {
  const decision = categoriesOf(known, column);
  const hint = 'set it to "number" in data.columns if the values are quantities';
  if ('dropped' in decision) {
    return decision.type === 'text'
      ? { ...decision, dropped: `${decision.dropped} that look like codes; ${hint}` }
      : decision;
  }
  return { ...decision, note: `the values look like codes, so they are treated as categories; ${hint}` };
}

/** @param type the user's override, which disables the detection of free text */
function categoriesOf(
  { rows, isSample, isLegacy, isNarrow }: Pick<KnownRows, 'rows' | 'isSample' | 'isLegacy' | 'isNarrow'>,
  column: Column,
  type?: ColumnType,
): Decision {
  const { name, format } = column;
  let caseSensitive = type === 'case-sensitive-category';
  const freeText = (distinct: number): Decision => ({
    type: 'text',
    dropped: `has ${distinct} distinct, rarely repeated values`,
    isLoss: true,
  });
  if (format !== null || column.texts.length > MAX_DISTINCT) {
    if (type !== undefined && format?.kind === 'date') throw tooManyDates(name);
    if (isNarrow) return WITHOUT_INPUTS;
    const counts = countCategories(column, rows, caseSensitive);
    return type !== undefined || valuesRepeat(counts) ? { inputs: [counts] } : freeText(counts.hashes.length);
  }
  const texts = textsIn(column, rows);
  const present = texts.filter(({ text }) => !isMissing(text));
  const missing = present.length < texts.length;
  const keepsCases = type === undefined && !isLegacy && hasFrequentCases(present);
  caseSensitive ||= keepsCases;
  const { values, merged } = mergeSpellings(present, caseSensitive);
  if (values.length === 0) return { type: 'empty', dropped: 'is empty' };
  if (values.length === 1 && !missing) return { type: 'category', dropped: 'is the same in all rows' };
  const counts = countCategories(column, rows, caseSensitive);
  const isSparse = values.length * ROWS_PER_CATEGORY > counts.cells;
  const isRare = isSparse && !valuesRepeat(counts);
  if (type === undefined && (isRare || isFreeText(present))) return freeText(values.length);
  const lacksSome = isSample && values.length > FEW_CATEGORIES && counts.singles > MAX_UNSEEN_SHARE * counts.cells;
  const isLarge = values.length > MAX_CATEGORIES || values.some(({ length }) => length > MAX_TEXT_LENGTH);
  if (isNarrow && (isLarge || (type === undefined && isSparse))) return WITHOUT_INPUTS;
  const isHashed = isLarge || (lacksSome && !isNarrow);
  return {
    inputs: [isHashed ? counts : { kind: 'category', name, values, missing }],
    note: keepsCases ? CASES_NOTE : merged,
  };
}

/** Such a column is stored as numbers, so its cells would hash differently from those of a short file. */
function tooManyDates(name: string): MurmurError {
  const problem = `${quoted(name)} cannot be a category because it has too many distinct dates`;
  const hint = 'remove its entry to read it as dates, or group its values';
  return configError('data.columns', problem, hint);
}

/** Whether a column holds comments among placeholders or among a common answer. */
function isFreeText(present: readonly DistinctValue[]): boolean {
  // Ignore placeholders such as "-" or "none", whose repetition would make comments look like categories.
  const written = present.filter(({ text }) => !isMissingNumber(text));
  const unique = written.filter(({ cells }) => cells === 1);
  if (written.length - unique.length >= Math.max(MIN_UNIQUE_PHRASES, MIN_REPEATED_VALUES * written.length))
    return false;
  const suspects = unique.length === written.length ? unique : unique.filter(({ text }) => PHRASE.test(text));
  return suspects.length >= MIN_UNIQUE_PHRASES && 2 * suspects.length > written.length;
}

/** Returns the distinct values that occur in `rows`. */
export function textsIn(column: Column, rows: Uint32Array): DistinctValue[] {
  const counts = column.tally(rows);
  return column.texts.filter(({ code }) => counts[code]! > 0);
}
