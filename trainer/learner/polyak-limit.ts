import { MovingAverage } from '../../src/support/moving-average.ts';
import type { Manifest } from '../manifest.ts';

/** In least squares, the noise of SGD grows without bound beyond this multiple of `loss / |gradient|^2`. */
const STABLE_MULTIPLE = 4;
/** The averages span about ten steps. */
const SMOOTHING = 0.1;

/**
 * Limits the learning rate of SGD to a multiple of the Polyak step size. A scenario's rate suits the batches of all peers
 * together, and may be unstable for the batch of one peer. See README.md.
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
    // With batch norm, large steps grow the weights and so shrink the gradient, which hides them from this measure.
    const most = this.#hasBatchNorm ? Math.sqrt(least) : 1;
    const squares = this.#squares.value;
    const stable = squares ? (STABLE_MULTIPLE * this.#loss.value!) / (this.#effectiveRate * squares) : 1;
    return Math.max(least, Math.min(most, stable));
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
