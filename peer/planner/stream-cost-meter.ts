import { MovingAverage } from '../../src/support/moving-average.ts';
import { type StreamCosts, streamCodingCost } from './round-plan.ts';

/** Weight of the latest round. Partitions differ in their costs, so the average has to span most of a pass. */
const SMOOTHING = 0.15;
/** One slow round, as during a garbage collection, counts as at most this many times the average. */
const MAX_OUTLIER = 2;

/** Measures `StreamCosts`. A `share` is the fraction of the model that a round has covered. */
export class StreamCostMeter {
  readonly #copyMs = new MovingAverage(SMOOTHING);
  readonly #encodingMs = new MovingAverage(SMOOTHING);

  get value(): StreamCosts {
    return {
      copyMs: this.#copyMs.value ?? 0,
      encodingMs: this.#encodingMs.value ?? 0,
    };
  }

  copied(ms: number, share: number): void {
    addBounded(this.#copyMs, ms / share);
  }

  encoded(ms: number, rate: number, share: number): void {
    addBounded(this.#encodingMs, ms / share / streamCodingCost(rate));
  }
}

function addBounded(average: MovingAverage, value: number): void {
  average.add(Math.min(value, MAX_OUTLIER * (average.value || value)));
}
