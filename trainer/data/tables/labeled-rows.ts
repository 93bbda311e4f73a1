import { configError, type MurmurError } from '../../../src/support/errors.ts';
import { type DataFields, type SourceContext, usedSamples } from '../data-source.ts';
import { withSeconds } from '../records/parquet-durations.ts';
import { missingShardsNote } from '../records/shards.ts';
import { SAMPLES_PER_TEST } from '../sampling/holdout.ts';
import { type ChosenRows, readChosenRows } from './chosen-rows.ts';
import type { Column } from './column.ts';
import { type ColumnTypes, positionFinder, resolveColumnTypes } from './column-types.ts';
import { requireNoLostVectors, scalarTypes } from './lost-numbers.ts';
import { openShards } from './open-rows.ts';
import { labelColumnOfImages } from './pixel-table.ts';
import { subjectPosition } from './subjects.ts';
import { splitsOf } from './table-files.ts';
import type { TableRows } from './table-rows.ts';
import { type LabeledRows, targetColumn } from './table-target.ts';

/** The chosen rows of a file, and what the whole file loses. */
export interface FilePart extends LabeledRows, Pick<ChosenRows, 'labeled' | 'losses' | 'targets' | 'subjectColumn'> {}

export interface TrainAndTest {
  readonly train: FilePart;
  readonly test: FilePart;
  /** See `Dataset`. Null if the test rows are not held out. */
  readonly firstHeldOut: Uint32Array | null;
  /** The entries of `data.columns` that apply to the columns of `train`. */
  readonly types: ColumnTypes;
  /** The column of `train` that may identify subjects. */
  readonly subjects: Column | undefined;
  readonly notes: string[];
}

/**
 * Reads the requested number of training and test rows. Test rows come from a separate file if there is one. Otherwise
 * they are held out evenly across the training file, so that a file sorted by class has every class in both splits.
 *
 * @throws CONFIG_INVALID, DATA_MISSING, DATA_CORRUPT
 */
export async function readTrainAndTest(fields: DataFields, context: SourceContext): Promise<TrainAndTest> {
  const found = await context.findFiles();
  const splits = splitsOf(found);
  const path = splits.train[0]!;
  const rows = await openSplit(splits.train, fields, context);
  requireNoImages(path, rows, fields.target);
  const { reference } = context;
  const hasKnownInputs = reference?.preparation.input.kind === 'table';
  // A table that is preprocessed like another one may omit the columns that are dropped there.
  const types = scalarTypes(rows, fields.columns, hasKnownInputs && !reference.hasNewHead);
  if (!hasKnownInputs && !fields.isLegacy) await requireNoLostVectors(path, rows, fields.columns);
  const { index, notes } = targetOf(rows, { ...fields, columns: types });
  const name = rows.names[index]!;
  let test: FilePart | null = null;
  for (const shards of [splits.test, splits.validation].filter(({ length }) => length > 0)) {
    if (test !== null) {
      notes.push(`ignored ${shards[0]} because there is a test split`);
      continue;
    }
    test = await readTest(shards, name, fields, context);
    notes.push(
      ...(test === null
        ? [`ignored ${shards[0]} because it has no values for the target ${name}`]
        : missingShardsNote(shards)),
    );
  }

  const holdsOut = context.holdsOut && test === null;
  const subject = fields.isLegacy ? undefined : subjectOf(rows, index, types);
  const chosen = await readChosenRows(path, rows, {
    target: index,
    isClass: placeholderClasses(rows, index, fields, context),
    subject: holdsOut ? subject : undefined,
    train: fields.train,
    test: test === null ? fields.test : 0,
    seed: context.seed,
    holdsOut,
    isCompared: isCompared(context),
  });
  const units = chosen.subjectColumn === undefined ? 'rows' : `values of ${chosen.subjectColumn}, with all their rows,`;
  if (holdsOut) notes.push(`held out 1 in ${SAMPLES_PER_TEST} ${units} as the test set`);
  const file = { ...chosen, column: chosen.table.columns[index]! };
  const parts = {
    train: { ...file, rows: chosen.train, classOrder: rows.classNames?.get(name) },
    test: test ?? { ...file, rows: chosen.test },
  };
  for (const part of ['train', 'test'] as const) {
    const { length } = parts[part].rows;
    usedSamples(part, fields[part], length, parts[part].table.file);
    if (length === 0) throw tooFew(part, parts[part].table.file, name);
  }
  return {
    ...parts,
    types,
    subjects: subject === undefined ? undefined : chosen.table.columns[subject],
    firstHeldOut: holdsOut ? chosen.firstHeldOut : null,
    notes: [...(found.notes ?? []), ...missingShardsNote(splits.train), ...rows.notes, ...notes],
  };
}

/** Whether a table is opened only to tell if a model was trained on it. Models are scored row by row instead. */
export function isCompared({ reference }: SourceContext): boolean {
  return reference?.isEvaluated === true;
}

async function openSplit(shards: readonly string[], fields: DataFields, context: SourceContext): Promise<TableRows> {
  const rows = await openShards(context.disk, shards);
  const input = context.reference?.preparation.input;
  if (input?.kind === 'table') return withSeconds(rows, input);
  return fields.isLegacy ? rows : withSeconds(rows);
}

/** A file that has real nulls needs no placeholders, so its "NA" is a class. So is that of any file if the model has it. */
function placeholderClasses(rows: TableRows, target: number, { isLegacy }: DataFields, context: SourceContext) {
  const isLiteral = !isLegacy && !isCompared(context) && rows.stringColumns?.includes(rows.names[target]!) === true;
  const known = context.reference?.hasNewHead ? null : context.reference?.preparation.outputs;
  return (text: string) => text !== '' && (isLiteral || known?.includes(text) === true);
}

/** A user who makes the ID an input wants a model for the same subjects. */
function subjectOf({ names }: TableRows, target: number, types: ColumnTypes): number | undefined {
  const declared = resolveColumnTypes(names, types);
  const position = subjectPosition(names, (at) => at !== target && (declared.get(at) ?? 'drop') === 'drop');
  return position < 0 ? undefined : position;
}

/** A file with an image column is read as a table only if `data.target` is set and there are other input columns. */
function requireNoImages(path: string, { names, imageColumns = [] }: TableRows, target: string | undefined): void {
  if (imageColumns.length === 0 || (target !== undefined && names.length > 1)) return;
  const problem = `the kind is table, but the column ${imageColumns[0]} of ${path} holds images`;
  const hint = 'set data.kind=images, or set data.target to train on the other columns only';
  throw configError('data.kind', problem, hint);
}

function targetOf(rows: TableRows, fields: DataFields): { index: number; notes: string[] } {
  const labelColumn = rows.headed || fields.target !== undefined ? null : labelColumnOfImages(rows.head);
  if (labelColumn === null) return targetColumn(rows, fields);
  const note = `using column ${labelColumn + 1} as the target and the other columns as pixels`;
  return { index: labelColumn, notes: [note] };
}

/** Reads a test file. Returns null if it has no targets, as is usual in competitions. */
async function readTest(
  shards: readonly string[],
  name: string,
  fields: DataFields,
  context: SourceContext,
): Promise<FilePart | null> {
  const path = shards[0]!;
  const rows = await openSplit(shards, fields, context);
  const index = positionFinder(rows.names)(name);
  if (index === null) return null;
  const isClass = placeholderClasses(rows, index, fields, context);
  const choice = { target: index, isClass, train: 0, test: fields.test, seed: 0, holdsOut: false };
  const chosen = await readChosenRows(path, rows, choice);
  return chosen.labeled === 0 ? null : { ...chosen, column: chosen.table.columns[index]!, rows: chosen.test };
}

function tooFew(part: 'train' | 'test', file: string, name: string): MurmurError {
  const problem = `${file} has no ${part === 'train' ? 'training' : 'test'} rows with a value for the target ${name}`;
  return configError(
    `data.${part}`,
    problem,
    'use a file with more labeled rows, or choose another column with data.target',
  );
}
