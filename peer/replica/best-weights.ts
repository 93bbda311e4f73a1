import { isWithin, MAX_FIXED_POINT_VALUE } from '../../src/sum/fixed-point.ts';
import type { ReplicatedSum, SumSnapshot } from '../../src/sum/replicated-sum.ts';

/** The shared sum at the evaluation with the lowest loss. A failed run saves it if the latest weights are worse. */
export class BestWeights {
  readonly #sum: ReplicatedSum;
  /** The swarm's progress at the latest evaluation. */
  swarmSamples = 0;
  #best: SumSnapshot | null = null;
  #loss = Number.POSITIVE_INFINITY;

  constructor(sum: ReplicatedSum) {
    this.#sum = sum;
  }

  /** Keeps the current sum if `loss`, its validation loss, is the lowest so far. */
  offer(loss: number, swarmSamples: number): void {
    this.swarmSamples = swarmSamples;
    if (!(loss < this.#loss)) return;
    const current = this.#sum.snapshot();
    const values = this.#best?.values ?? new Int32Array(current.values.length);
    values.set(current.values);
    this.#best = { ...current, values };
    this.#loss = loss;
  }

  /** Restores the kept sum unless the current one, whose validation loss is `loss`, is at least as good. */
  restoreIfBetterThan(loss: number): void {
    const isCurrentGood = loss <= this.#loss && isWithin(this.#sum.values, MAX_FIXED_POINT_VALUE);
    if (this.#best !== null && !isCurrentGood) this.#sum.adopt(this.#best);
  }
}
