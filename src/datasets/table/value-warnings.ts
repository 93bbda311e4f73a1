import { isMissing } from './cells.ts';
import type { Column } from './column.ts';
import { type FileColumns, readingOf } from './readings.ts';
import type { PreparedColumn, TablePreparation } from './table-preparation.ts';
import { columnNamed, textFinder } from './table-samples.ts';

const MAX_DEVIATIONS = 10;

/** One warning for each way in which a column's values in `rows` do not fit a preparation. Call it after `rowWriter`. */
export function valueWarnings(table: FileColumns, { columns }: TablePreparation, rows: Uint32Array): string[] {
  return columns.flatMap((prepared) => {
    const problem = problemOf(table, columnNamed(table.columns, prepared.name)!, prepared, rows);
    return problem === null ? [] : [`${table.file}: column ${JSON.stringify(prepared.name)}: ${problem}`];
  });
}

function problemOf(table: FileColumns, column: Column, prepared: PreparedColumn, rows: Uint32Array): string | null {
  if (prepared.kind === 'category') {
    const indexOf = textFinder(prepared.values);
    const isUnseen = column.codes(({ text }) => Number(!isMissing(text) && indexOf(text) < 0));
    const { length } = rows.filter(isUnseen);
    return length === 0 ? null : `${length} of ${rows.length} values are unknown categories`;
  }
  const reading = readingOf(column, table);
  if (reading === null) return null;
  const valueAt = column.numbers(reading);
  const { length } = rows.filter((row) => Math.abs(valueAt(row) - prepared.mean) > MAX_DEVIATIONS * prepared.deviation);
  return length === 0 ? null : `${length} of ${rows.length} values are far outside the training range`;
}
