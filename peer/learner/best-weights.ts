import { MAX_FIXED_POINT_VALUE } from '../../src/sum/fixed-point.ts';
import type { SumSnapshot } from '../../src/sum/replicated-sum.ts';
import type { Accumulator } from '../accumulator/vectors/accumulator.ts';

/** Keeps the shared sum that had the lowest reference loss. A failed run saves it if the latest weights are worse. */
export class BestWeights {
  readonly #accumulator: Accumulator;
  /** The swarm's sample count at the latest evaluation. */
  swarmSamples = 0;
  #best: SumSnapshot | null = null;
  #loss = Number.POSITIVE_INFINITY;

  constructor(accumulator: Accumulator) {
    this.#accumulator = accumulator;
  }

  /** Keeps a copy of the evaluated shared sum if its reference loss is the lowest so far. */
  offer(loss: number, swarmSamples: number, current: SumSnapshot): void {
    this.swarmSamples = swarmSamples;
    if (!(loss < this.#loss)) return;
    const values = this.#best?.values ?? new Int32Array(current.values.length);
    values.set(current.values);
    this.#best = { ...current, values };
    this.#loss = loss;
  }

  /** Restores the best shared sum if its reference loss is lower than `loss`, or if the current sum has overflowed. */
  restoreIfBetterThan(loss: number): void {
    const isCurrentGood = loss <= this.#loss && this.#accumulator.isSumWithin(MAX_FIXED_POINT_VALUE);
    if (this.#best !== null && !isCurrentGood) this.#accumulator.sum.adopt(this.#best);
  }
}
