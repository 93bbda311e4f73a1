import type { Layout } from '../../config/variable-layout.ts';
import { toHalf } from '../../entropy-coding/half.ts';
import type { TensorSpec } from '../../sum/tensor-layout.ts';

/** Chooses a codebook: the small set of values that a tensor's weights are rounded to. */
export interface Quantizer {
  readonly name: string;
  /** Describes what this quantizer requires but the model lacks, or returns null if the model is supported. */
  readonly unmetRequirement?: (layout: Layout) => string | null;
  /** Fits 1 to `levels` distinct ascending values to `values`, which must not be empty and can be in any order. */
  codebook(values: Float32Array, levels: number, tensor?: TensorSpec): Float32Array;
  /** Refines the previous codebook after the values have changed slightly. If omitted, `codebook` is used. */
  refit?(values: Float32Array, levels: number, previous: Float32Array): Float32Array;
  /** Creates a codebook that is trained by gradient descent. If omitted, codebooks are refitted to the weights. */
  createLearned?(values: Float32Array, levels: number): LearnedValues;
  /** Whether similar convolution windows share their weights. See `SharedWindows`. */
  readonly sharesWindows?: true;
  /**
   * Rounds the entries in place, to the nearest level or stochastically. Defined only by quantizers that have too many
   * levels for a codebook.
   */
  round?(entries: Float32Array, stochastic: boolean): void;
}

export interface LearnedValues {
  /** The current values, in ascending order. */
  readonly codebook: Float32Array;
  /** Takes one gradient step. `weights` are unquantized, and `places` lists the indices that use this codebook. */
  learn(weights: Float32Array, gradient: Float32Array, places: Uint32Array): void;
}

/** Returns the index of the value nearest to `value` in an ascending codebook. */
export function nearest(codebook: Float32Array, value: number): number {
  let low = 0;
  let high = codebook.length - 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (value > (codebook[middle]! + codebook[middle + 1]!) / 2) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Rounds a codebook to float16 and removes duplicates, so that training uses the same values as the saved file. */
export function toHalfCodebook(codebook: Float32Array): Float32Array {
  return Float32Array.from(new Set(codebook.map((value) => toHalf(value) + 0)));
}
