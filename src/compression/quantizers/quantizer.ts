import { toHalf } from '../../entropy-coding/half.ts';
import type { Layout } from '../../models/layout.ts';

/** Chooses the few values that the entries of a tensor may have in a small replica. */
export interface Quantizer {
  readonly name: string;
  /** What a network lacks that this one needs; null where nothing. */
  readonly lacking?: (layout: Layout) => string | null;
  /** From 1 to `levels` values, ascending and different, that stand for `values` (at least one, in any order). */
  codebook(values: Float32Array, levels: number): Float32Array;
  /** The same where the values have changed a little since there was a former one; left out, it is made anew. */
  renewed?(values: Float32Array, levels: number, former: Float32Array): Float32Array;
  /** Values that learn by gradient from now on; left out, they only follow the weights. */
  createLearned?(values: Float32Array, levels: number): LearnedValues;
  /** Has windows of convolutions that are nearly alike share their values (`SharedWindows`). */
  readonly sharesWindows?: true;
  /** Of one with more values than a codebook holds: changes each entry to the nearest of them or, by chance, to one of the two beside it. */
  round?(entries: Float32Array, byChance: boolean): void;
}

export interface LearnedValues {
  /** As they are now, ascending. */
  readonly codebook: Float32Array;
  /** Takes a gradient, the weights before they got these values, and the places of both that have them. */
  learn(weights: Float32Array, gradient: Float32Array, places: Uint32Array): void;
}

/** The place in an ascending codebook of the value nearest to `value`. */
export function nearest(codebook: Float32Array, value: number): number {
  let [low, high] = [0, codebook.length - 1];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (value > (codebook[middle]! + codebook[middle + 1]!) / 2) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The codebook as a container holds it, which is what is to be trained and judged with: in 16 bits, each value once. */
export function halves(codebook: Float32Array): Float32Array {
  return Float32Array.from(new Set(codebook.map((value) => toHalf(value) + 0)));
}
