import { mixedBits } from '../support/random.ts';

/** Size of the Hadamard transform: the number of entries mixed with each other. Must be a power of two. */
export const HADAMARD_SIZE = 128;

/** Number of random signs taken from each hash. */
const SIGNS = 16;

/** Rounds `length` up to a multiple of `HADAMARD_SIZE`. */
export function paddedLength(length: number): number {
  return HADAMARD_SIZE * Math.ceil(length / HADAMARD_SIZE);
}

/**
 * Unnormalized in-place Walsh-Hadamard transform. Applying it twice multiplies the input by `HADAMARD_SIZE`. It mixes
 * entries that are `length / HADAMARD_SIZE` apart, so that all outputs have a similar distribution. The result is exact
 * for small integers.
 */
export function hadamard(values: Float32Array): void {
  const width = values.length / HADAMARD_SIZE;
  for (let distance = width; distance < values.length; distance *= 2) {
    for (let start = 0; start < values.length; start += 2 * distance) {
      for (let i = start, j = start + distance; i < start + distance; i++, j++) {
        const a = values[i]!;
        const b = values[j]!;
        values[i] = a + b;
        values[j] = a - b;
      }
    }
  }
}

/** Negates a pseudorandom half of the values, chosen by `seed`. */
export function flipSigns(values: Float32Array, seed: number): void {
  for (let from = 0; from < values.length; from += SIGNS) {
    const signs = mixedBits(seed, from / SIGNS);
    const to = Math.min(from + SIGNS, values.length);
    for (let i = from; i < to; i++) values[i]! *= 1 - 2 * ((signs >>> (i - from)) & 1);
  }
}
