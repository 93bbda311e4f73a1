import { sgdScaleOf } from '../../peer/sync/learning-rate-scale.ts';
import { MovingAverage } from '../../src/support/moving-average.ts';
import type { Manifest } from '../manifest.ts';

/** The averages span about ten steps. */
const SMOOTHING = 0.1;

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

  /** Returns the factor on the learning rate, from `least` to 1. */
  factor(least: number): number {
    const means = { loss: this.#loss.value ?? 0, squares: this.#squares.value };
    return sgdScaleOf({ ...means, effectiveRate: this.#effectiveRate, hasBatchNorm: this.#hasBatchNorm }, least);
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
