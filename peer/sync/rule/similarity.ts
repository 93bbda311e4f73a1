import { entriesBefore } from '../../../src/codecs/gaps.ts';
import type { Delta, Range } from '../../../src/sum/delta.ts';
import type { Response } from './measured-gain.ts';
import { type Measures, SAMPLED_RUNS, sampledRecords, type TensorState } from './tensor-state.ts';

/** Even independent steps share a signal, so a correlation up to this value is normal. */
const NORMAL_CORRELATION = 0.4;
/** In training, the energy of a change may grow by up to this factor between syncs. */
const NORMAL_GROWTH = 3;
/** The factor by which a measurement decays at each sync. */
const RETENTION = 0.8;

/**
 * Detects when peers make the same change to a tensor even outside its dominant directions, which a sum would
 * overshoot. That happens after an edit of the weights, or if each peer converges on its own between two syncs.
 */
export class Similarity {
  readonly #offset: number;
  readonly #period: number;
  /** At each sampled entry, the sum of the updates that have arrived since that entry's last sync. */
  readonly #received: Float32Array;
  /**
   * At each sampled entry, the sum of the updates that arrived during the previous pass. Each sync copies it from
   * `#received`.
   */
  readonly #moved: Float32Array;
  readonly #measures: Measures;

  constructor({ low, high }: Range, state: TensorState) {
    this.#measures = state.measures;
    this.#offset = low;
    this.#period = Math.max(SAMPLED_RUNS, Math.ceil((high - low) / SAMPLED_RUNS));
    [this.#received, this.#moved] = sampledRecords(state);
  }

  /** @param range The part of the tensor that the update covers. */
  received(delta: Delta, range: Range): void {
    const { positions, offset, values } = delta;
    for (const { low, high, shift } of this.#runsIn(range)) {
      for (let k = entriesBefore(delta, low), end = entriesBefore(delta, high); k < end; k++)
        this.#received[shift + offset + (positions?.[k] ?? k)]! += values[k]!;
    }
  }

  /**
   * Adds a block's terms to the dot products in `into`. Call this before `measureCorrelation`.
   *
   * @param contributionAt Returns what this peer adds to its residual at an index of the block, in fixed-point units.
   */
  addResponse(into: Response, range: Range, contributionAt: (index: number) => number): void {
    for (const { low, high, shift } of this.#runsIn(range)) {
      for (let at = low; at < high; at++) {
        const moved = this.#moved[shift + at]!;
        if (moved === 0) continue;
        into.along += moved * contributionAt(at - range.low);
        into.energy += moved * moved;
      }
    }
  }

  /** Updates `correlation`: how strongly the non-dominant change repeats or undoes the updates received meanwhile. */
  measureCorrelation(range: Range, change: Float32Array, dominant: Float32Array): void {
    const measures = this.#measures;
    const correlation = this.#correlationWithReceived(range, (at) => change[at]! - dominant[at]!);
    if (correlation !== null)
      measures.correlation = Math.max(RETENTION * measures.correlation, ramp(correlation / NORMAL_CORRELATION));
    for (const { low, high, shift } of this.#runsIn(range)) {
      this.#moved.set(this.#received.subarray(shift + low, shift + high), shift + low);
      this.#received.fill(0, shift + low, shift + high);
    }
  }

  /** Updates `spike`: how far the mean square of a change exceeds its recent peak. */
  measureSpike(meanSquare: number): void {
    const measures = this.#measures;
    measures.spike = meanSquare === 0 ? 0 : ramp(meanSquare / (NORMAL_GROWTH * measures.peak));
    if (meanSquare > 0) measures.peak = Math.max(RETENTION * measures.peak, meanSquare);
  }

  /**
   * Estimates the absolute correlation between this peer's values and the other peers' residuals, of which only the
   * top-k entries have been received. To discount noise, the estimate is lowered by two standard errors.
   * Returns null if no sampled entry has both a nonzero value and a nonzero received sum.
   */
  #correlationWithReceived(range: Range, valueAt: (index: number) => number): number | null {
    const products = { signed: 0, absolute: 0, squares: 0 };
    const own = { count: 0, absolute: 0, squares: 0 };
    const received = { count: 0, absolute: 0 };
    for (const { low, high, shift } of this.#runsIn(range)) {
      for (let at = low; at < high; at++) {
        const value = valueAt(at - range.low);
        const other = this.#received[shift + at]!;
        if (value === 0) continue;
        own.count++;
        own.absolute += Math.abs(value);
        own.squares += value * value;
        if (other === 0) continue;
        received.count++;
        received.absolute += Math.abs(other);
        products.signed += value * other;
        products.absolute += Math.abs(value * other);
        products.squares += (value * other) ** 2;
      }
    }
    if (products.absolute === 0) return null;
    // `largest` estimates the magnitude of this peer's `received.count` largest values. If the correlation were
    // perfect, the received top-k entries would lie at those values.
    const mean = own.absolute / own.count;
    const variance = Math.max(0, own.squares / own.count - mean ** 2);
    const largest = mean + Math.sqrt(2 * variance * Math.log(own.count / received.count));
    const significant = Math.max(0, Math.abs(products.signed) - 2 * Math.sqrt(products.squares));
    return significant / Math.max(products.absolute, largest * received.absolute);
  }

  /** Yields the stretches of consecutive sampled entries in a range. An entry's sample index is `position + shift`. */
  *#runsIn(range: Range): Generator<Range & { readonly shift: number }> {
    let run = Math.floor((range.low - this.#offset) / this.#period);
    for (let start = this.#offset + run * this.#period; start < range.high; run++, start += this.#period) {
      const [low, high] = [Math.max(range.low, start), Math.min(range.high, start + SAMPLED_RUNS)];
      if (low < high) yield { low, high, shift: run * SAMPLED_RUNS - start };
    }
  }
}

/** Rises from 0 to 1 as a ratio goes from 1 to 2. */
function ramp(ratio: number): number {
  return Math.max(0, Math.min(1, ratio - 1));
}
