import { gather } from '../compute/simd/simd.ts';
import { sparseSignBits } from '../entropy-coding/entropy.ts';
import type { Range } from '../sum/delta.ts';
import { requireFinite } from '../sum/fixed-point.ts';
import { DEAD_ZONE } from './dead-zone.ts';

/** A bin is a float32's exponent and five bits of its mantissa, so it is 1.6 to 3.1% wide. */
const BIN_SHIFT = 18;
/** The histogram covers 24 octaves upward from its floor. */
const BINS = 24 << (23 - BIN_SHIFT);
/** What the Rice code needs per entry beyond the entropy. */
const RICE_OVERHEAD_BITS = 0.1;
/** Bisection finds a threshold to within a millionth of a bin, which splits even a million equal entries. */
const BISECTIONS = 30;

const allBins = new Uint32Array(2 ** (31 - BIN_SHIFT));
const word = new Int32Array(1);
const float = new Float32Array(word.buffer);

/**
 * Counts the entries of a range by magnitude, and predicts from that what `deadZoneCodec` needs for all above a threshold.
 * A threshold is a position in the bins. Its fraction is the part of that bin's entries that is left out.
 */
export class MagnitudeHistogram {
  /** The sum of the squares of all entries. */
  readonly energy: number;
  readonly #entries: Float32Array;
  readonly #offset: number;
  readonly #firstBin: number;
  /** The number of entries in each bin and all higher ones. */
  readonly #tails = new Uint32Array(BINS + 1);

  /**
   * Throws TRAINING_DIVERGED.
   *
   * @param floorOf Returns the magnitude below which entries are never selected, given their root mean square.
   */
  constructor(residual: Float32Array, { low, high }: Range, floorOf: (rms: number) => number) {
    const entries = residual.subarray(low, high);
    this.energy = sumOfSquares(entries);
    requireFinite(this.energy);
    this.#entries = entries;
    this.#offset = low;
    this.#firstBin = binOf(floorOf(Math.sqrt(this.energy / entries.length)));
    if (this.energy > 0) countBins(wordsOf(entries), this.#firstBin, this.#tails);
    for (let bin = BINS - 1; bin >= 0; bin--) this.#tails[bin]! += this.#tails[bin + 1]!;
  }

  /** Returns the bits that the entries above a threshold take. */
  bitsAt(threshold: number): number {
    const count = this.#countAt(threshold);
    if (count === 0) return 0;
    const step = this.#edgeOf(Math.floor(threshold)) / DEAD_ZONE;
    const atLeast = (level: number) => this.#countAt(binOf((level - 1 + DEAD_ZONE) * step) - this.#firstBin);
    const higher = atLeast(2);
    let bits = listBits(count, this.#entries.length) + listBits(higher, count);
    for (let excess = 2; atLeast(excess + 1) > 0; excess *= 2) bits += 2 * atLeast(excess + 1);
    return bits;
  }

  /** Top-k selection, with the largest k that fits in this many bits. It selects at least one entry above the floor. */
  select(bits: number): Uint32Array {
    let [low, high] = [0, this.bitsAt(0) <= bits ? 0 : BINS];
    for (let round = 0; round < BISECTIONS && high > 0; round++) {
      const middle = (low + high) / 2;
      if (this.bitsAt(middle) <= bits || this.#countAt(middle) < 1) high = middle;
      else low = middle;
    }
    const bin = Math.min(BINS - 1, Math.floor(low));
    const [above, within] = [this.#tails[bin + 1]!, this.#tails[bin]! - this.#tails[bin + 1]!];
    const wanted = Math.round(this.#countAt(low)) - above;
    const candidates = new Uint32Array(above + within);
    if (candidates.length > 0) gather(this.#entries, this.#edgeOf(bin), this.#offset, candidates);
    return this.#thin(candidates, this.#firstBin + bin, { within, wanted });
  }

  /** Keeps the candidates above a bin, and `wanted` of those within it, evenly spread. */
  #thin(
    candidates: Uint32Array,
    lastBin: number,
    { within, wanted }: Record<'within' | 'wanted', number>,
  ): Uint32Array {
    const words = wordsOf(this.#entries);
    let count = 0;
    for (let k = 0, credit = 0; k < candidates.length; k++) {
      if ((words[candidates[k]! - this.#offset]! & 0x7fffffff) >> BIN_SHIFT === lastBin) {
        credit += wanted;
        if (credit < within) continue;
        credit -= within;
      }
      candidates[count++] = candidates[k]!;
    }
    return candidates.subarray(0, count);
  }

  #countAt(threshold: number): number {
    if (threshold >= BINS) return 0;
    const bin = Math.floor(threshold);
    return this.#tails[bin]! - (threshold - bin) * (this.#tails[bin]! - this.#tails[bin + 1]!);
  }

  #edgeOf(bin: number): number {
    word[0] = (this.#firstBin + bin) << BIN_SHIFT;
    return float[0]!;
  }
}

function binOf(magnitude: number): number {
  float[0] = magnitude;
  return word[0]! >> BIN_SHIFT;
}

/** Returns the bits for the positions of `count` out of `length` entries, and for one more bit with each. */
function listBits(count: number, length: number): number {
  return count === 0 ? 0 : count * Math.max(2, sparseSignBits(Math.min(1, count / length)) + RICE_OVERHEAD_BITS);
}

function wordsOf({ buffer, byteOffset, length }: Float32Array): Int32Array {
  return new Int32Array(buffer, byteOffset, length);
}

/** Two sums let the processor overlap the additions. */
function sumOfSquares(entries: Float32Array): number {
  let [even, odd] = [0, 0];
  for (let i = 1; i < entries.length; i += 2) {
    even += entries[i - 1]! * entries[i - 1]!;
    odd += entries[i]! * entries[i]!;
  }
  return even + odd + (entries.length % 2 === 0 ? 0 : entries.at(-1)! ** 2);
}

/** Counts all magnitudes, because a branch at the floor would be mispredicted for many of them. */
function countBins(words: Int32Array, firstBin: number, counts: Uint32Array): void {
  allBins.fill(0);
  for (let i = 0; i < words.length; i++) allBins[(words[i]! & 0x7fffffff) >> BIN_SHIFT]!++;
  counts.set(allBins.subarray(firstBin, firstBin + BINS));
}
