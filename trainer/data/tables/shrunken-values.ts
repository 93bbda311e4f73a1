import type { Split } from '../dataset.ts';
import { misreadError } from '../reference.ts';
import { columnFinder } from './column-types.ts';
import { majorityFormat } from './infer-format.ts';
import { maxOutliers, momentsOf } from './spread.ts';
import type { TablePreparation } from './table-preparation.ts';
import { inputsOf } from './table-samples.ts';
import type { LabeledRows } from './table-target.ts';
import { quoted } from './wording.ts';

const MIN_FACTOR = 100;
const MIN_VALUES = 20;

/**
 * Throws CONFIG_INVALID if a column is in so large a unit that the model would read it as a constant, and the shared
 * test set has hardly any values of that size.
 */
export function refuseShrunkenValues({ table, rows }: LabeledRows, input: TablePreparation, shared: Split): void {
  const find = columnFinder(table.columns);
  for (const [index, prepared] of input.columns.entries()) {
    if (prepared.kind !== 'number' || prepared.unit === 'date') continue;
    const column = find(prepared.name)!;
    const format = majorityFormat(column, table);
    if (format === null) continue;
    const values = column.presentNumbers(format, rows);
    const { mean, deviation } = momentsOf(values);
    const factor = Math.min(Math.abs(prepared.mean / mean), prepared.deviation / deviation);
    if (values.length < MIN_VALUES || deviation === 0 || !(factor > MIN_FACTOR)) continue;

    const reach = values.reduce((greatest, value) => Math.max(greatest, Math.abs(value)), 0);
    const sample = new Float32Array(inputsOf(input));
    const at = inputsOf({ ...input, columns: input.columns.slice(0, index) });
    let alike = 0;
    for (let row = 0; row < shared.count; row++) {
      shared.read(row, sample, 0);
      if (Math.abs(prepared.mean + sample[at]! * prepared.deviation) <= reach) alike++;
    }
    if (alike >= maxOutliers(shared.count)) continue;
    const problem = `its values are over ${MIN_FACTOR} times smaller, so the model would read them as a constant`;
    throw misreadError(`${table.file}: column ${quoted(prepared.name)}: ${problem}`);
  }
}
