import { roundTo } from '../../kernels/elementwise.ts';

/** The range is symmetric, so that 8 bits need no more than 255 levels. */
export function largestInteger(bits: number): number {
  return 2 ** (bits - 1) - 1;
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
