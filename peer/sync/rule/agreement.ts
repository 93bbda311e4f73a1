import { entriesBefore } from '../../../src/codecs/gaps.ts';
import type { Delta, Range } from '../../../src/sum/delta.ts';
import type { Response } from './measured-gain.ts';
import { type Measures, SAMPLED_RUNS, sampledRecords, type TensorState } from './tensor-state.ts';

/**
 * `correlation` is 0 up to this measured correlation, which is normal because even independent steps share a signal. It
 * rises to 1 (the changes are treated as identical) at twice this value.
 */
const INDEPENDENT = 0.4;
/**
 * `consensus` is 0 up to this correlation, which is normal because the peers' residuals share their dominant part. It
 * rises to 1 (the residuals are treated as identical) halfway between this value and 1.
 */
const CONSENSUS = 0.7;
/**
 * `surge` is 0 if the energy of a change grows by up to this factor between syncs, which is normal in training. It
 * rises to 1 (the change is treated as an edit of the weights) at twice this factor.
 */
const GROWTH = 3;
/** The fraction of an earlier measurement that still counts at the next sync. */
const RETENTION = 0.8;

/**
 * Detects when peers make the same change to a tensor even outside its dominant directions. Summing such changes would
 * overshoot. They occur after an edit of the weights, or if each peer converges on its own between two syncs. All
 * measures range from 0 (ordinary steps, which are summed) to 1 (identical changes, which are averaged).
 */
export class Agreement {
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
   * Adds a block's terms to the dot products in `into`. Call this before `measure`.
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
   * Returns the surge, from 0 to 1: how far `meanSquare` exceeds its recent peak. `meanSquare` is the mean square of
   * the change in the last `steps` steps. The peak is first scaled up by the growth that a linear learning rate warm-up
   * over `takenSteps` would cause.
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
   * Estimates the correlation between this peer's values and the other peers' residuals. Only the top-k entries of
   * those residuals have been received. To discount noise, the estimate is moved toward 0 by two standard errors.
   * Returns null if no sampled entry has both a nonzero value and a nonzero received sum.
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
    // `largest` estimates the magnitude of this peer's `received.count` largest values. If the correlation were
    // perfect, the received top-k entries would lie at those values.
    const mean = own.absolute / own.count;
    const variance = Math.max(0, own.squares / own.count - mean ** 2);
    const largest = mean + Math.sqrt(2 * variance * Math.log(own.count / received.count));
    const significant = Math.max(0, Math.abs(products.signed) - 2 * Math.sqrt(products.squares));
    return (Math.sign(products.signed) * significant) / Math.max(products.absolute, largest * received.absolute);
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
