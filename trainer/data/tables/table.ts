import { configError, type MurmurError } from '../../../src/support/errors.ts';
import { MAX_LOST_SHARE } from '../data-loss.ts';
import { type DataFields, type DataSource, isResumed, type SourceContext } from '../data-source.ts';
import type { Dataset, Split } from '../dataset.ts';
import { withDigest } from '../dataset-digest.ts';
import { pixelDataset } from '../images/pixel-dataset.ts';
import { unreadable } from '../read-file.ts';
import { describeReference, type Reference } from '../reference.ts';
import { firstRows, integersOf, rowsWhere } from '../sampling/row-numbers.ts';
import type { Column } from './column.ts';
import {
  type ColumnSummary,
  type ColumnTypes,
  columnFinder,
  positionFinder,
  resolveColumnTypes,
} from './column-types.ts';
import { droppedColumns } from './dropped-columns.ts';
import { holdsDurations, majorityFormat, unitOf } from './infer-format.ts';
import { type FilePart, isCompared, readTrainAndTest } from './labeled-rows.ts';
import { refuseMisreadValues } from './misread-values.ts';
import { imageSide, pixelsOf } from './pixel-table.ts';
import { hasCategories, holdsCodes, inputSummary, type PreparedColumns, prepareColumns } from './prepare-columns.ts';
import { holdsSubjects, isKey, isNamedIndex, isSubjectKey } from './row-index.ts';
import { lossesOf, requireAllClasses } from './row-losses.ts';
import { refuseShrunkenValues } from './shrunken-values.ts';
import { clipLimit, clipped, spreadOf } from './spread.ts';
import { subjectsIn } from './subjects.ts';
import { tableFiles } from './table-files.ts';
import type { NumberColumn, TablePreparation } from './table-preparation.ts';
import { inputsOf, type RowWriter, rowWriter } from './table-samples.ts';
import { type LabeledRows, type Target, targetAsIn, targetDistance, targetOf, targetReader } from './table-target.ts';
import { targetWarnings, valueWarnings } from './value-warnings.ts';
import { examples, quoted, statistics } from './wording.ts';

/** The data source for tables (CSV, TSV, Parquet, JSON or .xlsx). The model predicts one column from the others. */
export const table: DataSource = {
  model: 'mlp-64',
  name: 'table',
  files: tableFiles,
  inputs: ['table', 'images'],
  options: ['target', 'columns', 'shards', 'testPath'],
  open: openTable,
};

async function openTable(fields: DataFields, context: SourceContext): Promise<Dataset> {
  const { reference } = context;
  const sharedInput = reference?.preparation.input;
  const known = reference?.hasNewHead ? null : reference;
  const name = fields.target ?? (sharedInput?.kind === 'table' ? sharedInput.target : undefined);
  const { train, test, notes, firstHeldOut, subjects, ...read } = await readTrainAndTest(
    { ...fields, target: name },
    context,
  );
  const { isLegacy = false } = fields;
  const names = train.table.columns.map((column) => column.name);
  const types = resolveColumnTypes(names, sharedInput?.kind === 'table' && known !== null ? {} : read.types);
  const type = types.get(names.indexOf(train.column.name));
  const options = { task: fields.task, type, isNamed: name !== undefined, isLegacy };
  const target = known === null ? targetOf([train, test], train.rows, options) : targetAsIn(known, [train, test]);
  if (!isCompared(context)) requireAllClasses(train, target, fields.train !== null);
  const losses = isCompared(context) ? [] : distinctFiles(train, test).flatMap((file) => lossesOf(file, target));
  const { subjectColumn } = train;
  const holdout = { isHeldOut: firstHeldOut !== null, ...(subjectColumn !== undefined && { subjectColumn }) };
  const first = firstHeldOut && { ...test, rows: firstHeldOut };
  if (target.note) notes.push(`column ${quoted(train.column.name)}: ${target.note}`);
  const dropped = new Set(names.filter((_, at) => types.get(at) === 'drop'));
  const side =
    target.classes === null || sharedInput?.kind === 'table' ? null : imageSide(pixelColumns(train, dropped));
  if (side !== null) {
    const images = (tested: LabeledRows) => imageDataset(train, tested, target, side, dropped);
    const note = `reading each row as an image of ${side} x ${side} pixels`;
    const pixels = images(test);
    return {
      ...pixels,
      train: { ...pixels.train, ...subjectsOf(subjects, train.rows) },
      notes: [...notes, note],
      losses,
      ...holdout,
      ...(first && { firstHeldOut: images(first).test }),
    };
  }
  if (sharedInput?.kind === 'images') throw notImages(train, reference!);

  const prepared =
    sharedInput?.kind === 'table'
      ? sharedColumns(train, sharedInput, reference!)
      : prepareColumns(
          { ...train, isLegacy, isSample: !context.holdsOut, distance: targetDistance(train, target) },
          types,
          fields.planned,
        );
  const isInput = columnFinder(prepared.columns);
  const inferred = sharedInput?.kind === 'table' ? [] : train.table.columns.filter((each) => isInput(each.name));
  const durations = new Set([
    ...((sharedInput?.kind === 'table' && sharedInput.durations) || []),
    ...[...inferred, train.column].filter(holdsDurations).map((each) => each.name),
  ]);
  const input: TablePreparation = {
    kind: 'table',
    columns: prepared.columns,
    target: train.column.name,
    ...(durations.size > 0 && { durations: [...durations] }),
  };
  const numeric = target.scale === null ? null : (known?.numericTarget ?? numericTarget(train, target.scale));
  const limit = clipLimit(numeric?.maxDeviations);
  const writeTrain = rowWriter(train.table, input);
  const writeTest = test.table === train.table ? writeTrain : rowWriter(test.table, input);
  const warnings = distinctFiles(train, test).flatMap(({ table, column, rows }) => [
    ...(numeric === null ? [] : targetWarnings(table, column, numeric, rows)),
    ...valueWarnings(table, input, rows),
  ]);
  if (reference?.dataset && !reference.hasSavedInputs) {
    const codes = hiddenCodes(train, target, input, read.types);
    if (!isResumed(fields)) {
      if (codes.length > 0) throw configError('data.columns', codes[0]!, CODES_HINT);
      requireNoLostColumns(train, reference.dataset.columns ?? []);
    }
    warnings.push(...codes.map((problem) => `${problem}; ${CODES_HINT}`));
  }
  // The shared test set is opened without a holdout or a reference to itself, and is not trained on.
  const isTrainedOn = (context.holdsOut || reference?.dataset !== undefined) && !isCompared(context);
  if (reference && isTrainedOn && !isResumed(fields)) {
    refuseMisreadValues(train, input.columns, reference.hasSavedInputs ? 'start' : reference.field);
    if (known && numeric) refuseMisreadValues(train, [numeric], reference.field);
    if (reference.dataset && !reference.hasSavedInputs) refuseShrunkenValues(train, input, reference.dataset.test);
  }
  const summary = targetSummary(train.column.name, target, numeric);
  return withDigest({
    name: table.name,
    task: target.classes === null ? 'regression' : 'classification',
    sampleShape: [inputsOf(input)],
    targetSize: 1,
    outputShape: [target.classes?.length ?? 1],
    preparation: {
      input,
      outputs: target.classes ?? [train.column.name],
      scale: target.scale === null ? [] : [target.scale],
    },
    notes: [...notes, ...prepared.notes],
    losses: [...losses, ...prepared.losses],
    warnings,
    ...holdout,
    ...(first && { firstHeldOut: rowSplit(first, writeTest, target, limit) }),
    ...(numeric !== null && { numericTarget: numeric }),
    columns: prepared.summaries.toSpliced(train.table.columns.indexOf(train.column), 0, summary),
    train: rowSplit(train, writeTrain, target, limit, subjects),
    test: rowSplit(test, writeTest, target, limit),
  });
}

/** Returns the columns of a table that follows a reference. Throws CONFIG_INVALID if its target is an input there. */
function sharedColumns(train: LabeledRows, { columns }: TablePreparation, reference: Reference): PreparedColumns {
  const { table, column: target } = train;
  const find = columnFinder(table.columns);
  const inputs = Map.groupBy(columns, ({ name }) => find(name));
  if (inputs.has(target)) {
    const problem = `${quoted(target.name)} is an input of ${describeReference(reference)}`;
    throw configError('data.target', problem, 'choose another column');
  }
  const summaries = table.columns.flatMap((column): ColumnSummary[] => {
    if (column === target) return [];
    const prepared = inputs.get(column);
    const detail = `is not an input of ${describeReference(reference)}`;
    return [
      prepared ? inputSummary(prepared) : { name: column.name, type: 'unparsed', role: 'dropped', inputs: 0, detail },
    ];
  });
  const shared = reference.dataset?.columns ?? [];
  requireNoLostCategories(train, shared);
  // The shared file records the columns that it drops itself.
  const isShared = columnFinder(shared);
  const ignored = summaries.filter(
    ({ name, role }) =>
      role === 'dropped' && isShared(name) === null && !isNamedIndex(find(name)!) && !holdsSubjects(find(name)!),
  );
  const hint = reference.field === 'start' ? 'remove start to use it' : 'add it to the file in data.testPath';
  return { columns, summaries, notes: [], losses: droppedColumns(table.file, table.columns.length, ignored, hint) };
}

/** In a small shared file, many categories look like IDs. Throws CONFIG_INVALID if a site's rows show otherwise. */
function requireNoLostCategories(site: LabeledRows, shared: readonly ColumnSummary[]): void {
  const find = columnFinder(site.table.columns);
  for (const { name, type } of shared) {
    const column = type === 'text' || type === 'index' ? find(name) : null;
    if (column === null || (type === 'index' && (!isKey(column) || isSubjectKey(column)))) continue;
    if (!hasCategories(column, site.rows)) continue;
    const problem = `${quoted(name)} has categories in ${site.table.file}, but too few of them repeat in the shared file in data.testPath`;
    const hint = 'set the column to "category" to use it, or else to "drop"';
    throw configError('data.columns', problem, hint);
  }
}

/** Throws CONFIG_INVALID if a column was dropped as constant or empty in the shared file, but varies at a site. */
function requireNoLostColumns({ table, rows }: LabeledRows, shared: readonly ColumnSummary[]): void {
  const find = columnFinder(table.columns);
  for (const { name, type, role } of shared) {
    const column = role === 'dropped' && ['number', 'category', 'empty'].includes(type) ? find(name) : null;
    if (column === null) continue;
    const others = rowsWhere(rows, (row) => !column.isSameIn(row, rows[rows.length >> 1]!));
    if (others.length <= MAX_LOST_SHARE * rows.length) continue;
    const problem = `${quoted(name)} varies in ${table.file}, but not in the shared file, so it would be dropped`;
    throw configError('data.testPath', problem, 'add rows with other values, or set it to "drop" in data.columns');
  }
}

const CODES_HINT = 'set it to "category" in data.columns, or to "number" if it is a quantity';

/** A small shared file cannot show that integers are codes. Describes the columns for which a site's rows do. */
function hiddenCodes(site: LabeledRows, target: Target, { columns }: TablePreparation, types: ColumnTypes): string[] {
  const [find, declaredAt] = [columnFinder(site.table.columns), positionFinder(Object.keys(types))];
  const known = { ...site, distance: targetDistance(site, target) };
  return [...Map.groupBy(columns, ({ name }) => name)].flatMap(([name, encodings]) => {
    if (declaredAt(name) !== null || encodings.some(({ kind }) => kind !== 'number')) return [];
    const format = majorityFormat(find(name)!, site.table);
    if (format?.kind !== 'number' || !holdsCodes(known, find(name)!, format)) return [];
    const problem = 'the target depends on the exact value, which the shared file in data.testPath does not show';
    return `${site.table.file}: column ${quoted(name)}: ${problem}`;
  });
}

/** Describes a regression target like a numeric input, so that it is clipped and checked in the same way. */
function numericTarget({ table, column, rows }: LabeledRows, scale: NonNullable<Target['scale']>): NumberColumn {
  const format = majorityFormat(column, table)!;
  const { maxDeviations } = spreadOf(column.presentNumbers(format, rows), rows.length)!;
  return { kind: 'number', name: column.name, ...scale, missing: false, maxDeviations, unit: unitOf(column, format) };
}

function targetSummary(name: string, { classes }: Target, numeric: NumberColumn | null): ColumnSummary {
  if (numeric === null) return { name, type: 'category', role: 'target', inputs: 0, detail: examples(classes!) };
  return {
    name,
    type: numeric.unit === 'date' ? 'date' : 'number',
    role: 'target',
    inputs: 0,
    detail: statistics(numeric),
  };
}

/** Returns the rows to check, with one entry per file. Held-out rows are checked as part of the training file. */
function distinctFiles(train: FilePart, test: FilePart): FilePart[] {
  if (train.table !== test.table) return [train, test];
  const isUsed = new Uint8Array(train.column.count);
  for (const { rows } of [train, test]) for (let at = 0; at < rows.length; at++) isUsed[rows[at]!] = 1;
  return [{ ...train, rows: rowsWhere(firstRows(isUsed.length), (row) => isUsed[row] === 1) }];
}

function imageDataset(
  train: LabeledRows,
  test: LabeledRows,
  target: Target,
  side: number,
  dropped: ReadonlySet<string>,
): Dataset {
  const partOf = (part: LabeledRows) => {
    const labelIn = targetReader(part.table, part.column, target);
    return {
      file: part.table.file,
      pixels: pixelsOf(pixelColumns(part, dropped), part.rows),
      labels: integersOf(part.rows, labelIn),
    };
  };
  return pixelDataset(table.name, [side, side], target.classes!, partOf(train), partOf(test));
}

function notImages({ table: { file } }: LabeledRows, reference: Reference): MurmurError {
  const problem = `${describeReference(reference)} is for images, but these columns are not pixels`;
  return unreadable(file, 'columns', problem, 'write each pixel as an integer from 0 to 255');
}

/** The columns that may be pixels. A table of images can have an index or an ID too. */
function pixelColumns({ table, column }: LabeledRows, dropped: ReadonlySet<string>): Column[] {
  return table.columns.filter((each) => each !== column && !dropped.has(each.name) && !isNamedIndex(each));
}

function subjectsOf(column: Column | undefined, rows: Uint32Array): Pick<Split, 'subjects'> {
  return column === undefined ? {} : { subjects: () => subjectsIn(column, rows) };
}

function rowSplit(
  { table, column, rows: all }: LabeledRows,
  write: RowWriter,
  target: Target,
  limit: number,
  subjects?: Column,
): Split {
  const valueIn = targetReader(table, column, target);
  // Skip rows whose target cannot be parsed, such as "unknown" in a numeric column.
  const rows = rowsWhere(all, (row) => !Number.isNaN(valueIn(row)));
  const read: Split['read'] = (index, into, offset) => write(rows[index]!, into, offset);
  const common = { count: rows.length, read, ...subjectsOf(subjects, rows) };
  if (target.classes !== null) return { ...common, labels: integersOf(rows, valueIn) };
  return {
    ...common,
    labels: null,
    readTargets: (index, into, offset) => {
      into[offset] = clipped(valueIn(rows[index]!), limit);
    },
  };
}
