import { configError, type MurmurError } from '../../../src/support/errors.ts';
import { isMissingNumber } from './cells.ts';
import type { Column } from './column.ts';
import { type ColumnTypes, positionFinder } from './column-types.ts';
import type { TableRows } from './table-rows.ts';
import { quoted } from './wording.ts';

const NUMBER = String.raw`[-+]?\d+(?:[.,]\d*)?(?:e[-+]?\d+)?`;
/** The start of a list as Python, NumPy or JSON writes it. */
const VECTOR = new RegExp(String.raw`^[[(]+\s*${NUMBER}[\s,]+${NUMBER}[\s,\])]`, 'i');
/** A number, with a unit if it has one. */
const QUANTITY = new RegExp(String.raw`^${NUMBER}\s?([a-zµ°/]{0,6})$`, 'i');
/** Numbers among more different texts than this, such as those of tickets, are IDs. */
const MAX_OTHER_TEXTS = 12;
const VECTOR_HINT = 'give each number a column of its own';

/**
 * Returns the entries of `data.columns` without those that drop a nested column, which is never read.
 *
 * @param mayBeAbsent whether to omit the entries of all columns that the table lacks
 */
export function scalarTypes(rows: TableRows, types: ColumnTypes | undefined, mayBeAbsent: boolean): ColumnTypes {
  const [scalarAt, nestedAt] = [positionFinder(rows.names), positionFinder(rows.nested?.names ?? [])];
  const isOmitted = (name: string, type: string) =>
    scalarAt(name) === null && (mayBeAbsent || (type === 'drop' && nestedAt(name) !== null));
  return Object.fromEntries(Object.entries(types ?? {}).filter(([name, type]) => !isOmitted(name, type)));
}

/** Throws CONFIG_INVALID if a nested column holds only numbers, unless the user has dropped it. */
export async function requireNoLostVectors(
  file: string,
  { nested }: TableRows,
  types: ColumnTypes = {},
): Promise<void> {
  const droppedAt = positionFinder(Object.keys(types).filter((name) => types[name] === 'drop'));
  for (const name of nested?.names ?? []) {
    if (droppedAt(name) !== null) continue;
    const values = leavesOf(await nested!.firstValues(name));
    if (values.length > 0 && values.every((value) => typeof value === 'number' || typeof value === 'bigint')) {
      throw lost(file, name, 'holds several numbers per row', VECTOR_HINT);
    }
  }
}

/** Throws CONFIG_INVALID if a column that would be dropped as text holds vectors, or numbers in another notation. */
export function requireNoLostNumbers(file: string, { name, texts }: Column): void {
  const isMost = ({ length }: readonly unknown[]) => texts.length - length <= Math.min(MAX_OTHER_TEXTS, length / 2);
  if (isMost(texts.filter(({ text }) => VECTOR.test(text)))) {
    throw lost(file, name, 'holds several numbers per row', VECTOR_HINT);
  }
  const byUnit = Map.groupBy(texts, ({ text }) => QUANTITY.exec(text)?.[1]);
  const [unit, values] = [...byUnit].find(([unit, values]) => unit !== undefined && isMost(values)) ?? [];
  if (values === undefined) return;
  const other = unit === '' ? texts.find((each) => !isMissingNumber(each.text) && !values.includes(each)) : values[0];
  if (other === undefined) return;
  const problem = `holds numbers, but has values such as ${quoted(other.text)} at ${other.place}`;
  throw lost(file, name, problem, 'write plain numbers or empty cells');
}

function leavesOf(value: unknown): unknown[] {
  if (value === null || value === undefined) return [];
  const isLeaf = typeof value !== 'object' || value instanceof Date || value instanceof Uint8Array;
  return isLeaf ? [value] : Object.values(value).flatMap(leavesOf);
}

function lost(file: string, name: string, problem: string, fix: string): MurmurError {
  const lost = `the column ${quoted(name)} of ${file} would be lost, because it ${problem}`;
  return configError('data.columns', lost, `${fix}, or set it to "drop" in data.columns`);
}
