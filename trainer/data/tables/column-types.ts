import { configError, type MurmurError } from '../../../src/support/errors.ts';
import type { Manifest } from '../../manifest.ts';

export type ColumnTypes = Readonly<NonNullable<Manifest['data']['columns']>>;
export type ColumnType = ColumnTypes[string];

/** How one column of a table is used, as `murmur data` lists it. */
export interface ColumnSummary {
  readonly name: string;
  readonly type: 'number' | 'date' | 'category' | 'text' | 'index' | 'empty' | 'unparsed';
  readonly role: 'input' | 'target' | 'dropped';
  /** The number of model inputs that the column becomes. */
  readonly inputs: number;
  /** The column's statistics or categories, or the reason that it is dropped. */
  readonly detail: string;
}

const MAX_NAMES_SHOWN = 40;

/**
 * Returns a function that finds a column by name, or null. An exact match wins. Otherwise case, Unicode form, spaces
 * and punctuation are ignored, provided that only one column matches.
 */
export function columnFinder<T extends { readonly name: string }>(columns: readonly T[]): (name: string) => T | null {
  const exact = new Map<string, T>();
  for (const column of columns) if (!exact.has(column.name)) exact.set(column.name, column);
  let similar: Map<string, T | null> | undefined;
  return (name) => {
    const found = exact.get(name);
    if (found !== undefined) return found;
    if (similar === undefined) {
      similar = new Map();
      for (const column of columns) {
        const key = nameKey(column.name);
        similar.set(key, similar.has(key) ? null : column);
      }
    }
    return similar.get(nameKey(name)) ?? null;
  };
}

/** Like `columnFinder`, but returns the position of the column among `names`. */
export function positionFinder(names: readonly string[]): (name: string) => number | null {
  const find = columnFinder(names.map((name, index) => ({ name, index })));
  return (name) => find(name)?.index ?? null;
}

/**
 * Maps column positions to the types in `data.columns`. Throws CONFIG_INVALID for a name that the table does not have.
 */
export function resolveColumnTypes(names: readonly string[], types: ColumnTypes = {}): Map<number, ColumnType> {
  const positionOf = positionFinder(names);
  return new Map(
    Object.entries(types).map(([name, type]) => {
      const position = positionOf(name);
      if (position === null) throw unknownColumn('data.columns', name, names);
      return [position, type];
    }),
  );
}

export function unknownColumn(field: string, name: string, names: readonly string[]): MurmurError {
  const shown = names.slice(0, MAX_NAMES_SHOWN).join(', ') + (names.length > MAX_NAMES_SHOWN ? ', ...' : '');
  const problem = `there is no column ${JSON.stringify(name)}`;
  return configError(field, problem, `use one of ${shown}`);
}

function nameKey(name: string): string {
  return name
    .normalize('NFC')
    .toLowerCase()
    .replace(/[\s_.-]+/g, '');
}
