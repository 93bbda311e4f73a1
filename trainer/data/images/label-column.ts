import { configError, type MurmurError } from '../../../src/support/errors.ts';
import type { RecordColumn, RecordFile } from '../records/records.ts';

/** Common names of the label column, in order of preference. */
const LABEL_NAMES = ['label', 'labels', 'fine_label', 'class', 'class_name', 'target', 'category', 'y'];
/** Columns that identify or describe an image rather than classify it. */
const NOT_A_LABEL = /(^|_)(id|idx|index|path|url|name|text|caption|prompt|description|width|height|split)$/i;
const MAX_LISTED = 12;

/** Returns the column that `data.target` names, or else the likely label column. Returns null if there is none. */
export function findLabelColumn(file: RecordFile, target: string | undefined): RecordColumn | null {
  const columns = scalarColumns(file);
  if (target !== undefined) return columns.find(({ name }) => name === target) ?? null;
  const named = LABEL_NAMES.flatMap((usual) => columns.filter(({ name }) => name.toLowerCase() === usual));
  const plausible = plausibleColumns(file);
  const only = plausible.length === 1 ? plausible[0] : undefined;
  return named[0] ?? columns.find(({ classNames }) => classNames !== null) ?? only ?? null;
}

/** Returns a note that names the chosen label column, if there are other candidates. */
export function labelColumnNotes(file: RecordFile, label: RecordColumn): string[] {
  const others = plausibleColumns(file).filter(({ name }) => name !== label.name);
  if (others.length === 0) return [];
  return [`the labels are in the column ${label.name}; set data.target to use another: ${namesOf(others)}`];
}

export function noLabelColumn(file: RecordFile, target: string | undefined): MurmurError {
  const columns = scalarColumns(file);
  const problem =
    target === undefined
      ? `cannot determine which column of ${file.path} holds the labels`
      : `${file.path} has no column ${target} with one class per image`;
  const hint = columns.length > 0 ? `set it to one of: ${namesOf(columns)}` : 'add a column with one class per image';
  return configError('data.target', problem, hint);
}

function scalarColumns({ columns }: RecordFile): RecordColumn[] {
  return columns.filter(({ type, isIndex }) => !isIndex && ['string', 'number', 'other'].includes(type));
}

function plausibleColumns(file: RecordFile): RecordColumn[] {
  return scalarColumns(file).filter(({ name, classNames }) => classNames !== null || !NOT_A_LABEL.test(name));
}

function namesOf(columns: readonly RecordColumn[]): string {
  const names = columns.slice(0, MAX_LISTED).map(({ name }) => name);
  return names.join(', ') + (columns.length > MAX_LISTED ? ` and ${columns.length - MAX_LISTED} more` : '');
}
