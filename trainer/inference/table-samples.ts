import { isFailure, MurmurError } from '../../src/support/errors.ts';
import type { Disk } from '../../src/system/disk.ts';
import { withSeconds } from '../data/records/parquet-durations.ts';
import { withLabelIndices } from '../data/records/record-rows.ts';
import { isMissing, isMissingNumber } from '../data/tables/cells.ts';
import { columnFinder } from '../data/tables/column-types.ts';
import { majorityFormat } from '../data/tables/infer-format.ts';
import { openShards } from '../data/tables/open-rows.ts';
import { type ReadColumns, readColumns } from '../data/tables/read-columns.ts';
import type { TablePreparation } from '../data/tables/table-preparation.ts';
import type { TableRows } from '../data/tables/table-rows.ts';
import { rowWriter } from '../data/tables/table-samples.ts';
import { targetReader } from '../data/tables/table-target.ts';
import { valueWarnings } from '../data/tables/value-warnings.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { withRowIds } from './row-ids.ts';
import type { InputSamples } from './samples.ts';

/** Opens a table that has the model's input columns, in any order, and optionally its target column. */
export async function tableSamples(
  usage: Usage,
  input: TablePreparation,
  files: readonly string[],
  disk: Disk,
): Promise<InputSamples> {
  return rowSamples(usage, input, files[0]!, await openRows(input, files, disk));
}

/** Encodes table rows as in training. `file` names their source in errors. */
export async function rowSamples(
  { preparation }: Usage,
  input: TablePreparation,
  file: string,
  given: TableRows,
): Promise<InputSamples> {
  // A model that was trained on the indices of a Hugging Face ClassLabel gets indices instead of names.
  const opened = withLabelIndices(withSeconds(given, input), (column, names) =>
    column === input.target
      ? !names.some((name) => preparation.outputs?.includes(name))
      : input.columns.some(({ name, kind }) => name === column && kind === 'number'),
  );
  const dataColumn = columnFinder([...input.columns, { name: input.target }]);
  const { rows, ids } = withRowIds(opened, (at) => dataColumn(opened.names[at]!) !== null);
  const table = await readColumns(file, rows);
  const write = rowWriter(table, input);
  const { valueIn, notes } = tableTargets(table, input.target, preparation);
  const tableColumn = columnFinder(table.columns);
  const used = input.columns.map(({ name }) => tableColumn(name)!);
  const others = rows.names.filter((name, at) => dataColumn(name) === null && !rows.indexColumns?.includes(at));
  const isEmpty = (row: number) => used.every((column) => isMissingNumber(column.cellAt(row)));
  const filled = table.rows.filter((row) => !isEmpty(row));
  const empty = table.rows.length - filled.length;
  return {
    count: table.rows.length,
    name: (index) => `${index + 1}`,
    ids: ids(),
    warnings: valueWarnings(table, input, filled),
    read(index, into, offset) {
      write(index, into, offset);
      return !isEmpty(index);
    },
    right(index) {
      const value = valueIn?.(index) ?? Number.NaN;
      return Number.isNaN(value) || (preparation.scale?.length === 0 && value < 0) ? null : [value];
    },
    notes: [
      ...opened.notes,
      ...(others.length > 0 ? [`ignored columns: ${others.join(', ')}`] : []),
      ...(empty > 0 ? [`skipped ${empty} empty ${empty === 1 ? 'row' : 'rows'}`] : []),
      ...notes,
    ],
  };
}

async function openRows(
  { columns, target }: TablePreparation,
  files: readonly string[],
  disk: Disk,
): Promise<TableRows> {
  try {
    return await openShards(disk, files);
  } catch (error) {
    if (columns.length > 1 || !isFailure(error, 'DATA_CORRUPT')) throw error;
    // A file with a single column cannot be distinguished from plain text.
    const hint = `add a column ${target} next to ${columns[0]!.name} (its cells may be empty)`;
    const problem = 'a single column is not recognized as a table';
    throw new MurmurError({ code: 'DATA_CORRUPT', file: files[0]!, field: 'columns', problem, hint });
  }
}

/** Returns a reader of the target column (null if the table has none) and a note on targets that cannot be scored. */
function tableTargets(table: ReadColumns, name: string, { outputs, scale = [] }: Usage['preparation']) {
  const column = columnFinder(table.columns)(name);
  const [numbers] = scale;
  if (column === null) return { valueIn: null, notes: [] };
  const target = numbers ? { classes: null, scale: numbers } : { classes: [...(outputs ?? [])], scale: null };
  const valueIn =
    numbers && majorityFormat(column, table) === null ? () => Number.NaN : targetReader(table, column, target);
  const isAbsent = numbers ? isMissingNumber : isMissing;
  const unknown = table.rows.filter((row) => Number.isNaN(valueIn(row)) && !isAbsent(column.cellAt(row)));
  const [first] = unknown;
  if (first === undefined) return { valueIn, notes: [] };
  const problem = numbers ? 'is not a number' : 'is not a class of the model';
  const example = `row ${first + 1}: ${column.cellAt(first)}`;
  return {
    valueIn,
    notes: [`not scored: ${unknown.length} of ${column.count} rows, whose ${name} ${problem} (${example})`],
  };
}
