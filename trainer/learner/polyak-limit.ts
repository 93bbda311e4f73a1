import { sgdScaleOf } from '../../peer/sync/learning-rate-scale.ts';
import { MovingAverage } from '../../src/support/moving-average.ts';
import type { Manifest } from '../manifest.ts';

/** The averages span about ten steps. */
const SMOOTHING = 0.1;
/**
 * No other peer averages out the noise of a single peer's steps. It therefore gets half the multiple of the Polyak step size,
 * which is the best rate in a least-squares problem, and may go down to this factor.
 */
const SINGLE_PEER = { caution: 2, least: 1 / 16 };

/**
 * Limits the learning rate of SGD to a multiple of the Polyak step size. A scenario's rate suits the batches of all peers
 * together, and may be unstable for the batch of one peer. See docs/reference/training.md.
 */
export class PolyakLimit {
  readonly #effectiveRate: number;
  readonly #hasBatchNorm: boolean;
  readonly #loss = new MovingAverage(SMOOTHING);
  readonly #squares = new MovingAverage(SMOOTHING);

  constructor(
    { learningRate, momentum }: Pick<Manifest['training'], 'learningRate' | 'momentum'>,
    hasBatchNorm: boolean,
  ) {
    this.#effectiveRate = learningRate / (1 - momentum);
    this.#hasBatchNorm = hasBatchNorm;
  }

  /** Returns the factor on the learning rate, at most 1. `share` is one over the number of peers. */
  factor(share: number): number {
    const means = { loss: this.#loss.value ?? 0, squares: this.#squares.value };
    if (share < 1)
      return sgdScaleOf({ ...means, effectiveRate: this.#effectiveRate, hasBatchNorm: this.#hasBatchNorm }, share);
    const effectiveRate = SINGLE_PEER.caution * this.#effectiveRate;
    return sgdScaleOf({ ...means, effectiveRate, hasBatchNorm: false }, SINGLE_PEER.least);
  }

  /** Records the loss of a step, and the dot product of its gradient with the clipped one. */
  record(loss: number, squares: number): void {
    this.#loss.add(loss);
    this.#squares.add(squares);
  }

  /** Forgets all steps, because some of them have diverged. */
  reset(): void {
    this.#loss.value = this.#squares.value = null;
  }
}
