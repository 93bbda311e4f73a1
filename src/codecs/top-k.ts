import { gather } from '../kernels/vectors.ts';
import type { Range } from '../sum/delta.ts';
import type { Random } from '../support/random.ts';

/** Minimum sample size for estimating the threshold. Ranges up to this length are selected exactly. */
const MIN_SAMPLE = 2048;
/** Fraction of a long range that is sampled, as in Deep Gradient Compression. */
const SAMPLE_FRACTION = 0.01;
/** A scan that finds at least this fraction of k is accepted, because another scan would cost more than it gains. */
const ACCEPTED_FRACTION = 0.8;
/** How many times the threshold is lowered before falling back to exact selection. */
const MAX_ADAPTATIONS = 4;
/** The smallest positive float32. */
const ANY_MAGNITUDE = 2 ** -149;

type SampleStart = Pick<Random, 'below'>;

/** The buffers of `topK`, which grow with the longest array. */
let exact = { size: 0, selector: null as TopKSelector | null };

/** Returns the ascending indices of the `k` largest magnitudes. `k` is rounded up, and zeros are never selected. */
export function topK(values: Float32Array, k: number): Uint32Array {
  if (!(k >= 0)) throw new RangeError(`topK needs a number of entries, but got ${k}`);
  const entries = values instanceof Float32Array ? values : Float32Array.from(values);
  const size = entries.length;
  if (entries.includes(Number.NaN)) throw new RangeError(`topK got NaN at index ${entries.findIndex(Number.isNaN)}`);
  if (exact.selector === null || exact.size < size) exact = { size, selector: new TopKSelector(size, 1) };
  return exact.selector!.select(entries, { low: 0, high: size }, Math.ceil(k), { below: () => 0 }, null).slice();
}

/**
 * Approximate top-k selection by magnitude, using a sampled threshold (Lin et al., Deep Gradient Compression, ICLR
 * 2018, section 3.1). A strided sample with a random start estimates the threshold, and one scan collects the
 * candidates. The paper accepts up to 1.3k entries. This implementation trims any excess to exactly k, which is cheap
 * because there are few candidates.
 */
export class TopKSelector {
  readonly #positions: Uint32Array;
  readonly #magnitudes: Float32Array;
  readonly #acceptedFraction: number;

  /**
   * @param size the length of the longest range that will be passed to `select`
   * @param acceptedFraction 1 makes the selection exact
   */
  constructor(size: number, acceptedFraction = ACCEPTED_FRACTION) {
    this.#acceptedFraction = acceptedFraction;
    this.#positions = new Uint32Array(size);
    this.#magnitudes = new Float32Array(size);
  }

  /**
   * Returns the ascending indices of the top-k entries of `residual` within `range`, with k = `wanted`.
   *
   * If at most k entries are eligible, all are returned. Otherwise the result has 0.8k to k entries, and no omitted
   * entry is larger than a selected one. Zeros, NaNs and masked entries are never selected. Ties go to the lower index.
   * The next call overwrites the returned array.
   *
   * @param mask one byte per entry of `residual`, where 0 excludes the entry; null excludes none
   */
  select(
    residual: Float32Array,
    range: Range,
    wanted: number,
    random: SampleStart,
    mask: Uint8Array | null,
  ): Uint32Array {
    const length = range.high - range.low;
    if (length > this.#positions.length) throw new RangeError('the range is longer than the top-k buffer');
    if (wanted < 1) return this.#positions.subarray(0, 0);
    if (length <= MIN_SAMPLE || wanted >= length) return this.#largest(residual, range, wanted, ANY_MAGNITUDE, mask);

    const sampled = this.#sample(residual, range, random, mask);
    // Aim one standard deviation above the expected number of top-k entries in the sample.
    const expected = (wanted * sampled) / length;
    let rank = Math.ceil(expected + Math.sqrt(expected));
    for (let adaptation = 0; adaptation <= MAX_ADAPTATIONS && rank <= sampled; adaptation++, rank *= 2) {
      const threshold = nthLargest(this.#magnitudes, sampled, rank);
      if (threshold === 0) break;
      const count = this.#gather(residual, range, threshold, mask);
      if (count >= wanted) return this.#cut(residual, count, wanted);
      if (count >= this.#acceptedFraction * wanted) {
        if (moreThan(wanted, residual, range, mask)) return this.#positions.subarray(0, count);
        break;
      }
    }
    return this.#largest(residual, range, wanted, ANY_MAGNITUDE, mask);
  }

  /** Writes a sample of the range to `#magnitudes`, with 0 for ineligible entries. Returns the sample size. */
  #sample(residual: Float32Array, { low, high }: Range, random: SampleStart, mask: Uint8Array | null): number {
    const target = Math.max(MIN_SAMPLE, SAMPLE_FRACTION * (high - low));
    // An odd stride avoids sampling only a few columns of a matrix whose width is a power of two.
    const stride = Math.floor((high - low) / target) | 1;
    let sampled = 0;
    for (let i = low + random.below(stride); i < high; i += stride) {
      const magnitude = Math.abs(residual[i]!);
      const isEligible = magnitude > 0 && (mask === null || mask[i] !== 0);
      this.#magnitudes[sampled++] = isEligible ? magnitude : 0;
    }
    return sampled;
  }

  /** Returns the exact top-k among the entries whose magnitude is at least `threshold`. */
  #largest(residual: Float32Array, range: Range, wanted: number, threshold: number, mask: Uint8Array | null) {
    return this.#cut(residual, this.#gather(residual, range, threshold, mask), wanted);
  }

  /** Writes the indices of entries with a magnitude of at least `threshold` to `#positions`. Returns their count. */
  #gather(residual: Float32Array, { low, high }: Range, threshold: number, mask: Uint8Array | null): number {
    const positions = this.#positions;
    const found = gather(residual.subarray(low, high), threshold, low, positions);
    if (mask === null) return found;
    let count = 0;
    for (let i = 0; i < found; i++) if (mask[positions[i]!] !== 0) positions[count++] = positions[i]!;
    return count;
  }

  /** Trims the first `count` candidates in `#positions` to the `wanted` largest. */
  #cut(residual: Float32Array, count: number, wanted: number): Uint32Array {
    const positions = this.#positions;
    if (count <= wanted) return positions.subarray(0, count);
    const magnitudes = this.#magnitudes;
    for (let i = 0; i < count; i++) magnitudes[i] = Math.abs(residual[positions[i]!]!);
    const least = nthLargest(magnitudes, count, wanted);
    let above = 0;
    for (let i = 0; i < count; i++) if (magnitudes[i]! > least) above++;
    let ties = wanted - above;
    let kept = 0;
    for (let i = 0; i < count; i++) {
      const position = positions[i]!;
      const magnitude = Math.abs(residual[position]!);
      if (magnitude > least || (magnitude === least && ties-- > 0)) positions[kept++] = position;
    }
    return positions.subarray(0, kept);
  }
}

/** Returns whether more than `count` entries are eligible, stopping the scan as soon as they are. */
function moreThan(count: number, residual: Float32Array, { low, high }: Range, mask: Uint8Array | null): boolean {
  let eligible = 0;
  for (let i = low; i < high && eligible <= count; i++) {
    if (Math.abs(residual[i]!) > 0 && (mask === null || mask[i] !== 0)) eligible++;
  }
  return eligible > count;
}

/**
 * Returns the `rank`-th largest (1-based) of the first `length` values, using Hoare's quickselect with a
 * median-of-three pivot. Reorders `values`, which must not contain NaN.
 */
export function nthLargest(values: Float32Array, length: number, rank: number): number {
  const target = rank - 1;
  let left = 0;
  let right = length - 1;
  while (left < right) {
    const pivot = medianOfThree(values[left]!, values[(left + right) >>> 1]!, values[right]!);
    let i = left;
    let j = right;
    while (i <= j) {
      while (values[i]! > pivot) i++;
      while (values[j]! < pivot) j--;
      if (i > j) break;
      const held = values[i]!;
      values[i++] = values[j]!;
      values[j--] = held;
    }
    if (target <= j) right = j;
    else if (target >= i) left = i;
    else return pivot;
  }
  return values[left]!;
}

function medianOfThree(a: number, b: number, c: number): number {
  return Math.max(Math.min(a, b), Math.min(Math.max(a, b), c));
}
