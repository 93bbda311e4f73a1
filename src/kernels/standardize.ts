import { run, sliceOf, stripEntries, wordsOf } from './workspace.ts';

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
    const isDouble = sample instanceof Float64Array;
    const values = isDouble ? wordsOf(sample) : this.#floatsOf(sample);
    let outliers = 0;
    for (let low = 0; low < size; low += stripEntries()) {
      const high = Math.min(size, low + stripEntries());
      const inputs = [values, ...this.#statistics].map((vector) => {
        const words = vector.length / size;
        return high - low === size ? vector : vector.subarray(words * low, words * high);
      });
      const kernel = isDouble ? 'standardizeDoubles' : 'standardizeFloats';
      outliers += run(kernel, [sliceOf(into, offset + low, offset + high)], inputs, high - low, limit);
    }
    return outliers;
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
