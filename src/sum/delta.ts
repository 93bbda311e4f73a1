import { addUnits, sumOfSquares } from '../kernels/elementwise.ts';
import { addScaledEntries } from '../kernels/scatter.ts';

/**
 * Integers to add to the shared sum. In a sparse delta, `values[i]` is added at `offset + positions[i]`, and the
 * positions are strictly ascending. In a dense delta, `positions` is null and `values[i]` is added at `offset + i`.
 */
export interface Delta {
  readonly positions: Uint32Array | null;
  readonly offset: number;
  readonly values: Int32Array;
}

/** Adds `delta * unit` to a full-length float vector. */
export function addInUnits(into: Float32Array, { positions, offset, values }: Delta, unit: number): void {
  const target = into.subarray(offset);
  if (positions === null) addUnits(target.subarray(0, values.length), values, unit);
  else addScaledEntries(target, positions, values, unit);
}

/** Returns the Euclidean norm of a delta in fixed-point units. The result is identical on every peer. */
export function deltaNorm({ values }: Pick<Delta, 'values'>): number {
  return Math.sqrt(sumOfSquares(values));
}

/** A half-open index range `[low, high)` of the flat parameter vector. */
export interface Range {
  readonly low: number;
  readonly high: number;
}

/** Returns the range of partition `index` when `size` entries are split into `count` nearly equal slices. */
export function partitionRange(index: number, count: number, size: number): Range {
  return { low: Math.floor((index * size) / count), high: Math.floor(((index + 1) * size) / count) };
}

/** Splits a range into consecutive ones of at most `length` entries. */
export function chunksOf({ low, high }: Range, length: number): Range[] {
  const chunks: Range[] = [];
  for (let at = low; at < high; at += length) chunks.push({ low: at, high: Math.min(high, at + length) });
  return chunks;
}

export function intersects(a: Range, b: Range): boolean {
  return a.low < b.high && b.low < a.high;
}
