import { run, sliceOf, wordsOf } from './workspace.ts';

type Numbers = Uint8Array | Float32Array | Float64Array;

/** Computes `(value - mean) / deviation` in double precision, for samples of one size. */
export class Standardizer {
  readonly #size: number;
  readonly #statistics: readonly Int32Array[];
  #widened: Float32Array | undefined;

  /** The means and deviations repeat along a sample. */
  constructor(size: number, mean: readonly number[], deviation: readonly number[]) {
    this.#size = size;
    this.#statistics = [mean, deviation].map((pattern) => wordsOf(repeated(pattern, size)));
  }

  /**
   * Writes a standardized sample at an offset. NaN and infinite values become zero.
   *
   * @returns the number of these, and of the values that are at least `limit` deviations from the mean
   */
  write(sample: Numbers, into: Float32Array, offset: number, limit = Infinity): number {
    const size = this.#size;
    if (sample.length !== size) throw new RangeError('a sample does not have the size of its statistics');
    const written = [sliceOf(into, offset, offset + size)];
    if (sample instanceof Float64Array) {
      return run('standardizeDoubles', written, [wordsOf(sample), ...this.#statistics], size, limit);
    }
    return run('standardizeFloats', written, [this.#floatsOf(sample), ...this.#statistics], size, limit);
  }

  #floatsOf(sample: Uint8Array | Float32Array): Float32Array {
    if (sample instanceof Float32Array) return sample;
    this.#widened ??= new Float32Array(this.#size);
    this.#widened.set(sample);
    return this.#widened;
  }
}

const greatest = new Float32Array(1);

/** Returns the maximum of values that should be nonnegative. If one is negative or NaN, so is the result. */
export function nonnegativeMaximum(values: Numbers): number {
  if (values instanceof Float32Array) {
    run('greatestBits', [greatest], [values], values.length);
    return greatest[0]!;
  }
  let maximum = 0;
  for (let at = 0; at < values.length; at++) {
    const value = values[at]!;
    if (!(value >= 0)) return value;
    if (value > maximum) maximum = value;
  }
  return maximum;
}

function repeated(pattern: readonly number[], length: number): Float64Array {
  const values = new Float64Array(length);
  values.set(pattern.length > length ? pattern.slice(0, length) : pattern);
  for (let filled = pattern.length; filled < length; filled *= 2) values.copyWithin(filled, 0, filled);
  return values;
}
