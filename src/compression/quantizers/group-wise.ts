import { roundTo } from '../../kernels/elementwise.ts';
import { forEachRun, type Groups } from '../named/geometry.ts';

/** Adding this and rounding to float32 leaves the nearest integer, faster than `Math.round`. */
const ROUNDING_SHIFT = 1.5 * 2 ** 23;

/** The range is symmetric, so that 8 bits need no more than 255 levels. */
export function largestInteger(bits: number): number {
  return 2 ** (bits - 1) - 1;
}

/** Raises each of `largest` to the magnitudes in its group. `values` begins at the tensor's entry `first`. */
export function measureGroups(values: Float32Array, first: number, groups: Groups, largest: Float32Array): void {
  forEachRun(groups, first, values.length, (low, high, start, step) => {
    for (let i = low, group = start; i < high; i++, group += step) {
      const magnitude = Math.abs(values[i]!);
      if (magnitude > largest[group]!) largest[group] = magnitude;
    }
  });
}

/**
 * Replaces the largest magnitudes of groups with their scales. Those are bfloat16 values, so a file stores them in two
 * bytes, and their products with the integers are exact in float32.
 */
export function toScales(largest: Float32Array, bits: number): void {
  const steps = largestInteger(bits) + 0.5;
  for (let group = 0; group < largest.length; group++) largest[group]! /= steps;
  roundTo('bfloat16', largest);
}

/** Rounds each value in place to an integer multiple of its group's scale, as inference engines store weights. */
export function roundToGrid(
  values: Float32Array,
  first: number,
  { groups, scales, bits }: { readonly groups: Groups; readonly scales: Float32Array; readonly bits: number },
): void {
  const limit = largestInteger(bits);
  forEachRun(groups, first, values.length, (low, high, start, step) => {
    for (let i = low, group = start; i < high; i++, group += step) {
      const scale = scales[group]!;
      const integer = scale === 0 ? 0 : Math.fround(values[i]! / scale + ROUNDING_SHIFT) - ROUNDING_SHIFT;
      values[i] = scale * (Math.abs(integer) > limit ? Math.sign(integer) * limit : integer);
    }
  });
}
