import { nativeLoop } from '../compute/native-loop.ts';

/**
 * Integers to add to a stretch of the shared sum. Sparse: `values[i]` belongs to `positions[i]` (absolute, strictly
 * ascending). Dense: `positions` is null and `values[i]` belongs to `offset + i`.
 */
export interface Delta {
  readonly positions: Uint32Array | null;
  readonly offset: number;
  readonly values: Int32Array;
}

/** into += values */
export const addTo = nativeLoop('addTo', (into: Int32Array, values: Int32Array): void => {
  for (let i = 0; i < into.length; i++) into[i]! += values[i]!;
});

/** into -= values */
export const subtractFrom = nativeLoop('subtractFrom', (into: Int32Array, values: Int32Array): void => {
  for (let i = 0; i < into.length; i++) into[i]! -= values[i]!;
});

/** Adds a delta's values to a whole vector of floats, each `unit` times. */
export function addInUnits(into: Float32Array, { positions, offset, values }: Delta, unit: number): void {
  if (positions === null) addUnits(into.subarray(offset, offset + values.length), values, unit);
  else for (let k = 0; k < values.length; k++) into[positions[k]!]! += values[k]! * unit;
}

const addUnits = nativeLoop('addUnits', (into: Float32Array, values: Int32Array, unit: number): void => {
  for (let i = 0; i < into.length; i++) into[i]! += values[i]! * unit;
});

/** Euclidean, in units of fixed point: the same number wherever the values are the same. */
export function lengthOf({ values }: Pick<Delta, 'values'>): number {
  let squares = 0;
  for (let i = 0; i < values.length; i++) squares += values[i]! * values[i]!;
  return Math.sqrt(squares);
}

/** A half-open stretch of the flat parameter vector. */
export interface Range {
  readonly low: number;
  readonly high: number;
}

/** Partition `index` of `count` near-equal slices of a vector of `size` entries. */
export function partitionRange(index: number, count: number, size: number): Range {
  return { low: Math.floor((index * size) / count), high: Math.floor(((index + 1) * size) / count) };
}
