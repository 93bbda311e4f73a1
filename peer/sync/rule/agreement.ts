import { entriesBefore } from '../../../src/codecs/gaps.ts';
import type { Delta, Range } from '../../../src/sum/delta.ts';
import type { Response } from './measured-gain.ts';
import { type Measures, SAMPLED_RUNS, sampledRecords, type TensorState } from './tensor-state.ts';

/**
 * Even independent steps of different peers can have a correlation of up to this value, because they share a signal. A
 * correlation of twice this value counts as identical changes.
 */
const INDEPENDENT = 0.4;
/**
 * The residuals of different peers can ordinarily have a correlation of up to this value, because they share their
 * dominant part. A correlation halfway between this value and 1 counts as identical residuals (a `consensus` of 1).
 */
const CONSENSUS = 0.7;
/**
 * In ordinary training, the energy of a change may grow by this factor between syncs. A change that has grown by twice
 * this factor counts fully as an edit of the weights.
 */
const GROWTH = 3;
/** The fraction of an earlier measurement that still counts at the next sync. */
const RETENTION = 0.8;

/**
 * Detects when peers make the same change to a tensor even outside its dominant directions, so that a sum would
 * overshoot. This happens after an edit of the weights, or if each peer converges on its own between two syncs. All
 * measures range from 0 (ordinary steps, which are summed) to 1 (identical changes, which are averaged).
 */
export class Agreement {
  readonly #offset: number;
  readonly #period: number;
  /** At each sampled entry, the sum of the updates that have arrived since that entry's last sync. */
  readonly #received: Float32Array;
  /** At each sampled entry, the value that `#received` had at that entry's last sync. It covers the previous pass. */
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
   * Adds a block's terms to the dot products in a `Response`. `contributionAt` returns what this peer adds to its
   * residual at an index, in fixed-point units. Call this before `measure`.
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

  /**
   * Compares a block with the updates received since its last sync, and updates two measures. `correlation` is how
   * strongly the non-dominant part of the change repeats or undoes the received updates. `consensus` is how closely the
   * residual matches the received updates.
   */
  measure(range: Range, change: Float32Array, dominant: Float32Array, residual: Float32Array): void {
    const ofChange = this.#alignment(range, (at) => change[at]! - dominant[at]!);
    const ofResidual = this.#alignment(range, (at) => residual[at]!);
    for (const { low, high, shift } of this.#runsIn(range)) {
      this.#moved.set(this.#received.subarray(shift + low, shift + high), shift + low);
      this.#received.fill(0, shift + low, shift + high);
    }
    const measures = this.#measures;
    if (ofChange !== null)
      measures.correlation = Math.max(RETENTION * measures.correlation, ramp(Math.abs(ofChange) / INDEPENDENT));
    if (ofResidual !== null)
      measures.consensus = Math.max(RETENTION * measures.consensus, ramp((1 - CONSENSUS) / (1 - ofResidual)));
  }

  /**
   * Returns the surge, from 0 to 1: how far the mean square of the change in the last `steps` steps exceeds its recent
   * peak. Growth that a linear learning rate warm-up over `takenSteps` would explain does not count.
   */
  surge(meanSquare: number, steps: number, takenSteps: number): number {
    if (meanSquare === 0) return 0;
    const length = Math.max(1, steps * (2 * takenSteps - steps));
    const expected = this.#measures.peak * Math.max(1, length / this.#measures.length) ** 2;
    this.#measures.peak = Math.max(RETENTION * this.#measures.peak, meanSquare);
    this.#measures.length = length;
    return ramp(meanSquare / (GROWTH * expected));
  }

  /**
   * Estimates the correlation between this peer's values and the other peers' residuals, of which only the top-k
   * entries were received. The magnitude of the estimate is reduced by two standard errors. Returns null if no sampled
   * entry is nonzero in both.
   */
  #alignment(range: Range, valueAt: (index: number) => number): number | null {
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
    // If the correlation were perfect, the received top-k entries would lie where this peer's values are largest.
    // `largest` estimates the magnitude of those values.
    const mean = own.absolute / own.count;
    const variance = Math.max(0, own.squares / own.count - mean ** 2);
    const largest = mean + Math.sqrt(2 * variance * Math.log(own.count / received.count));
    const significant = Math.max(0, Math.abs(products.signed) - 2 * Math.sqrt(products.squares));
    return (Math.sign(products.signed) * significant) / Math.max(products.absolute, largest * received.absolute);
  }

  /** Yields the runs of sampled entries within a range. A position plus `shift` is its index in the sample. */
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
