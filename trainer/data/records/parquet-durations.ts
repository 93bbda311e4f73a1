import type { SchemaElement } from 'hyparquet';
import { columnFinder, positionFinder } from '../tables/column-types.ts';
import { durationText } from '../tables/durations.ts';
import type { TablePreparation } from '../tables/table-preparation.ts';
import { type TableRows, withConvertedCells } from '../tables/table-rows.ts';
import { isObject } from './records.ts';

const UNITS_PER_SECOND = new Map(
  Object.entries({ s: 1, ms: 1e3, us: 1e6, ns: 1e9, MILLIS: 1e3, MICROS: 1e6, NANOS: 1e9 }),
);

/**
 * Returns the unit of a column of durations or times of day. Parquet has no type for durations, so pandas notes it.
 *
 * @param described the file's pandas metadata for this column
 */
export function unitsPerSecondOf(
  { logical_type, converted_type }: SchemaElement,
  described: unknown,
): number | undefined {
  if (logical_type?.type === 'TIME') return UNITS_PER_SECOND.get(logical_type.unit);
  const type = converted_type ?? (isObject(described) ? String(described['numpy_type']) : '');
  return UNITS_PER_SECOND.get(/^(?:TIME_|timedelta64\[|duration\[)(\w+)/.exec(type)?.[1] ?? '');
}

/**
 * Writes durations and times of day as a CSV file has them, so that they are read as seconds whatever their unit.
 *
 * @param known a model's preprocessing. The columns that it has learned as plain integers stay so.
 */
export function withSeconds(rows: TableRows, known?: TablePreparation): TableRows {
  const { names, timeUnits } = rows;
  if (!timeUnits?.size) return rows;
  const learned = columnFinder(known ? [...known.columns, { name: known.target }] : []);
  const durationAt = positionFinder(known?.durations ?? []);
  const converters = names.map((name) => {
    const units = learned(name) === null || durationAt(name) !== null ? timeUnits.get(name) : undefined;
    return units === undefined ? undefined : (text: string) => text && durationText(Number(text) / units);
  });
  return withConvertedCells(rows, converters);
}
