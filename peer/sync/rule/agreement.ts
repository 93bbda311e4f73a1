import { entriesBefore } from '../../../src/codecs/gaps.ts';
import type { Delta, Range } from '../../../src/sum/delta.ts';
import type { Measures, TensorState } from './tensor-state.ts';
import { SAMPLED_RUNS, sampledRecord } from './tensor-state.ts';

/** Independent steps are aligned up to this much, by their common signal. Twice as much is full agreement. */
const INDEPENDENT = 0.4;
/** Residuals share their dominant part, so they are aligned up to this much. Halfway from there to 1 is full consensus. */
const CONSENSUS = 0.7;
/** The energy of steps may grow by this factor from one sync to the next. Twice as much is taken for an edit. */
const GROWTH = 3;
/** The fraction of an earlier measurement that still counts at the next sync. */
const RETENTION = 0.8;

/**
 * Detects that peers make the same change to a tensor in all of its directions, so that a sum would overshoot. That
 * happens after an edit of the weights, and if each peer converges on its own between two syncs. All measures go from 0
 * for ordinary steps to 1.
 */
export class Agreement {
  readonly #offset: number;
  readonly #period: number;
  /** The sampled sum of the updates that have arrived since each entry's last sync. */
  readonly #received: Float32Array;
  readonly #measures: Measures;

  constructor({ low, high }: Range, state: TensorState) {
    this.#measures = state.measures;
    this.#offset = low;
    this.#period = Math.max(SAMPLED_RUNS, Math.ceil((high - low) / SAMPLED_RUNS));
    this.#received = sampledRecord(state);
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
   * Compares a block with the updates that have arrived since its last sync. The `correlation` is how far the change
   * repeats or undoes them outside of its dominant part. The `consensus` is how far the residual holds them too.
   */
  measure(range: Range, change: Float32Array, dominant: Float32Array, residual: Float32Array): void {
    const ofChange = this.#alignment(range, (at) => change[at]! - dominant[at]!);
    const ofResidual = this.#alignment(range, (at) => residual[at]!);
    for (const { low, high, shift } of this.#runsIn(range)) this.#received.fill(0, shift + low, shift + high);
    const measures = this.#measures;
    if (ofChange !== null)
      measures.correlation = Math.max(RETENTION * measures.correlation, ramp(Math.abs(ofChange) / INDEPENDENT));
    if (ofResidual !== null)
      measures.consensus = Math.max(RETENTION * measures.consensus, ramp((1 - CONSENSUS) / (1 - ofResidual)));
  }

  /** Measures how far the change in the last `steps` of `takenSteps` exceeds the recent ones, beyond a linear warm-up. */
  surge(meanSquare: number, steps: number, takenSteps: number): number {
    if (meanSquare === 0) return 0;
    const length = Math.max(1, steps * (2 * takenSteps - steps));
    const expected = this.#measures.peak * Math.max(1, length / this.#measures.length) ** 2;
    this.#measures.peak = Math.max(RETENTION * this.#measures.peak, meanSquare);
    this.#measures.length = length;
    return ramp(meanSquare / (GROWTH * expected));
  }

  /** Estimates the correlation with the residuals that the received updates came from, less two standard errors. */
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
    // With full correlation, top-k would have selected the largest of this peer's values, which have about this size.
    const mean = own.absolute / own.count;
    const variance = Math.max(0, own.squares / own.count - mean ** 2);
    const largest = mean + Math.sqrt(2 * variance * Math.log(own.count / received.count));
    const significant = Math.max(0, Math.abs(products.signed) - 2 * Math.sqrt(products.squares));
    return (Math.sign(products.signed) * significant) / Math.max(products.absolute, largest * received.absolute);
  }

  /** Yields the sampled runs within a range. A position plus `shift` is its index among the samples. */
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
