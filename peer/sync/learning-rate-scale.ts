/** Converts a learning rate for the combined batch of all peers to one for a single peer. See ../learner/README.md. */
import { LINEAR_PEERS } from './rule/factors.ts';

/** In least squares, the noise of SGD grows without bound beyond this multiple of `loss / |gradient|^2`. */
const STABLE_MULTIPLE = 4;

/** For Adam and other normalized optimizers. A step on one peer's batch has less signal, so it has to be longer. */
export function normalizedScaleOf(peers: number): number {
  return Math.min(peers, LINEAR_PEERS) ** (1 / 4);
}

/** Means over the latest steps of SGD. */
export interface SgdMeasures {
  readonly loss: number;
  /** The dot product of the gradient with the clipped gradient. Null if it has not been measured. */
  readonly squares: number | null;
  /** `learningRate / (1 - momentum)` */
  readonly effectiveRate: number;
  readonly hasBatchNorm: boolean;
}

/** For SGD, which may be unstable on one peer's batch. Limits its rate to a multiple of the Polyak step size. */
export function sgdScaleOf({ loss, squares, effectiveRate, hasBatchNorm }: SgdMeasures, least: number): number {
  // With batch norm, large steps grow the weights and so shrink the gradient, which hides them from this measure.
  const most = hasBatchNorm ? Math.sqrt(least) : 1;
  const stable = squares ? (STABLE_MULTIPLE * loss) / (effectiveRate * squares) : 1;
  return Math.max(least, Math.min(most, stable));
}
