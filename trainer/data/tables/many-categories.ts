import type { Column } from './column.ts';
import { type HashedColumn, MAX_CATEGORIES, MAX_HASHED_INPUTS } from './table-preparation.ts';

/**
 * A column identifies rows, or is free text, unless this share of its cells have a value that another cell has too.
 * By the Good-Turing estimate, that is the share of new rows whose value a model would know.
 */
const MIN_REPEATED_SHARE = 0.1;
/** With fewer such cells, a few duplicated rows would make a column of IDs look like categories. */
const MIN_REPEATED_CELLS = 20;
/** With this many buckets per category, a linear model can still tell all categories apart. */
const BUCKETS_PER_CATEGORY = 2;

/** How often each category of a column occurs. Categories are known only by their hashes, so that memory stays small. */
export interface CategoryCounts {
  readonly name: string;
  readonly caseSensitive: boolean;
  /** The distinct hashes in ascending order. */
  readonly hashes: Uint32Array;
  readonly counts: Uint32Array;
  /** The number of cells that have a value. */
  readonly cells: number;
  /** The number of categories that occur once. */
  readonly singles: number;
  readonly missing: boolean;
}

export function countCategories(column: Column, rows: Uint32Array, caseSensitive: boolean): CategoryCounts {
  const hashIn = column.hashes(caseSensitive);
  const all = new Uint32Array(rows.length);
  let cells = 0;
  for (let at = 0; at < rows.length; at++) {
    const hash = hashIn(rows[at]!);
    if (hash !== null) all[cells++] = hash;
  }
  all.subarray(0, cells).sort();
  const tally = new Uint32Array(cells);
  let distinct = 0;
  for (let at = 0; at < cells; at++) {
    if (distinct === 0 || all[at] !== all[distinct - 1]) all[distinct++] = all[at]!;
    tally[distinct - 1]!++;
  }
  const [hashes, counts] = [all.slice(0, distinct), tally.slice(0, distinct)];
  const missing = cells < rows.length;
  return { name: column.name, caseSensitive, hashes, counts, cells, singles: occurring(counts, 1), missing };
}

/** Whether enough values repeat for a model to learn something from them. */
export function valuesRepeat({ cells, singles }: CategoryCounts): boolean {
  return cells - singles >= Math.max(MIN_REPEATED_CELLS, MIN_REPEATED_SHARE * cells);
}

/**
 * Encodes the columns that have many categories. They share `MAX_HASHED_INPUTS` equally, and a column that needs less
 * than its share leaves the rest to the others.
 *
 * @param isSample whether the counts come from a shared file, so that the model is trained on other categories too
 */
export function hashedColumns(columns: readonly CategoryCounts[], isSample: boolean): HashedColumn[] {
  const needs = columns.map((column, at) => ({
    at,
    inputs: column.hashes.length + (isSample ? spareBuckets(column) : 0),
  }));
  const encoded: HashedColumn[] = [];
  let left = MAX_HASHED_INPUTS;
  for (const [done, { at, inputs }] of needs.sort((a, b) => a.inputs - b.inputs).entries()) {
    const width = Math.min(inputs, Math.max(MAX_CATEGORIES, Math.floor(left / (needs.length - done))));
    encoded[at] = hashedColumn(columns[at]!, width, isSample);
    left -= width;
  }
  return encoded;
}

/** Returns the buckets for the categories that a sample lacks. Their number is Chao's estimate. */
function spareBuckets({ counts, singles }: CategoryCounts): number {
  const unseen = (singles * (singles - 1)) / (2 * (occurring(counts, 2) + 1));
  return Math.max(MAX_CATEGORIES, Math.ceil(BUCKETS_PER_CATEGORY * unseen));
}

/** If not all categories fit, one gets its own input only if it has more cells than an average bucket would get. */
function hashedColumn(column: CategoryCounts, width: number, isSample: boolean): HashedColumn {
  const { name, caseSensitive, hashes, counts, missing } = column;
  const common = { kind: 'hashed', name, caseSensitive, missing } as const;
  if (hashes.length + (isSample ? spareBuckets(column) : 0) <= width) {
    return { ...common, hashes: [...hashes], buckets: width - hashes.length };
  }
  const frequent = Uint32Array.from(hashes.keys())
    .filter((at) => counts[at]! > 1)
    .sort((a, b) => counts[b]! - counts[a]! || a - b);
  let rest = column.cells;
  let listed = 0;
  while (listed < frequent.length && counts[frequent[listed]!]! * (width - listed) > rest) {
    rest -= counts[frequent[listed++]!]!;
  }
  const own = frequent.subarray(0, listed).map((at) => hashes[at]!);
  return { ...common, hashes: [...own.sort()], buckets: width - listed };
}

function occurring(counts: Uint32Array, times: number): number {
  return counts.reduce((sum, count) => sum + Number(count === times), 0);
}
