import { sparseSignBits } from '../entropy-coding/entropy.ts';
import { countBins, type FoundEntries, selectBins } from '../kernels/vectors.ts';
import type { Candidates } from './candidates.ts';
import { DEAD_ZONE } from './dead-zone.ts';
import { BIN_SHIFT, binOf, edgeOf } from './magnitude-bins.ts';

/** The histogram covers 24 octaves upward from its floor. */
const BINS = 24 << (23 - BIN_SHIFT);
/** What the Rice code needs per entry beyond the entropy. */
const RICE_OVERHEAD_BITS = 0.1;
/** Bisection finds a threshold to within a millionth of a bin, which splits even a million equal entries. */
const BISECTIONS = 30;

/**
 * Counts candidates by magnitude, and predicts from that what `deadZoneCodec` needs for all above a threshold. A threshold
 * is a position in the bins. Its fraction is the part of that bin's entries that is left out.
 */
export class MagnitudeHistogram {
  readonly #candidates: Candidates;
  readonly #firstBin: number;
  /** The number of entries in each bin and all higher ones. */
  readonly #tails = new Uint32Array(BINS + 1);

  /** @param floorBin Entries in lower bins are never selected. */
  constructor(candidates: Candidates, floorBin: number) {
    const firstBin = Math.max(floorBin, candidates.firstBin);
    const tails = this.#tails;
    countBins(tails, candidates.values, BIN_SHIFT, firstBin);
    for (let bin = BINS - 1; bin >= 0; bin--) tails[bin]! += tails[bin + 1]!;
    this.#candidates = candidates;
    this.#firstBin = firstBin;
  }

  /** Returns the bits that the entries above a threshold take. */
  bitsAt(threshold: number): number {
    const count = this.#countAt(threshold);
    if (count === 0) return 0;
    const { low, high } = this.#candidates.range;
    const step = edgeOf(this.#firstBin + Math.floor(threshold)) / DEAD_ZONE;
    const atLeast = (level: number) => this.#countAt(binOf((level - 1 + DEAD_ZONE) * step) - this.#firstBin);
    const higher = atLeast(2);
    let bits = listBits(count, high - low) + listBits(higher, count);
    for (let excess = 2; atLeast(excess + 1) > 0; excess *= 2) bits += 2 * atLeast(excess + 1);
    return bits;
  }

  /**
   * Top-k selection, with the largest k that fits in this many bits. It selects at least one entry above the floor.
   * Appends the entries to `into`.
   */
  select(bits: number, into: FoundEntries): void {
    let [low, high] = [0, this.bitsAt(0) <= bits ? 0 : BINS];
    for (let round = 0; round < BISECTIONS && high > 0; round++) {
      const middle = (low + high) / 2;
      if (this.bitsAt(middle) <= bits || this.#countAt(middle) < 1) high = middle;
      else low = middle;
    }
    const bin = Math.min(BINS - 1, Math.floor(low));
    const [above, within] = [this.#tails[bin + 1]!, this.#tails[bin]! - this.#tails[bin + 1]!];
    const wanted = Math.round(this.#countAt(low)) - above;
    selectBins(this.#candidates, { shift: BIN_SHIFT, lastBin: this.#firstBin + bin, wanted, within }, into);
  }

  #countAt(threshold: number): number {
    if (threshold >= BINS) return 0;
    const bin = Math.floor(threshold);
    return this.#tails[bin]! - (threshold - bin) * (this.#tails[bin]! - this.#tails[bin + 1]!);
  }
}

/** Returns the bits for the positions of `count` out of `length` entries, and for one more bit with each. */
function listBits(count: number, length: number): number {
  return count === 0 ? 0 : count * Math.max(2, sparseSignBits(Math.min(1, count / length)) + RICE_OVERHEAD_BITS);
}
