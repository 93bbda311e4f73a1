import { mixedBits } from '../support/random.ts';

/** Entries that are mixed with each other: a power of two. */
export const MIXED = 128;

/** Bits of a hash that serve as signs. */
const SIGNS = 16;

/** Length of the whole rows that hold `length` entries. */
export function paddedLength(length: number): number {
  return MIXED * Math.ceil(length / MIXED);
}

/**
 * Walsh and Hadamard's transform, in place and without its factor: twice gives `MIXED` times the input. Entries that are mixed lie
 * far apart, `length / MIXED` from each other, so that all mixtures are alike. Exact on small integers.
 */
export function hadamard(values: Float32Array): void {
  const width = values.length / MIXED;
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

/** Turns about half of the values round: which ones, the seed says. */
export function flip(values: Float32Array, seed: number): void {
  for (let from = 0; from < values.length; from += SIGNS) {
    const signs = mixedBits(seed, from / SIGNS);
    const to = Math.min(from + SIGNS, values.length);
    for (let i = from; i < to; i++) values[i]! *= 1 - 2 * ((signs >>> (i - from)) & 1);
  }
}
