/**
 * Converts a learning rate that suits the combined batch of all peers to a learning rate for a single peer. See
 * ../learner/README.md.
 */
import { LINEAR_PEERS } from './rule/factors.ts';

/**
 * In a least-squares problem, the noise of SGD grows without bound if the learning rate exceeds this multiple of the
 * Polyak step size, `loss / |gradient|^2`.
 */
const STABLE_MULTIPLE = 4;

/**
 * Returns the learning rate scale for Adam and other optimizers that normalize their steps. A step on one peer's batch
 * has less signal than a step on the combined batch, so it has to be longer.
 */
export function normalizedScaleOf(peers: number): number {
  return Math.min(peers, LINEAR_PEERS) ** (1 / 4);
}

/** Averages over the most recent steps of SGD. */
export interface SgdMeasures {
  readonly loss: number;
  /** The dot product of the gradient with the clipped gradient. Null if it has not been measured. */
  readonly squares: number | null;
  /** `learningRate / (1 - momentum)` */
  readonly effectiveRate: number;
  readonly hasBatchNorm: boolean;
}

/**
 * Returns the learning rate scale for SGD, from `least` to 1. The scale limits the learning rate to `STABLE_MULTIPLE`
 * times the Polyak step size, because SGD may otherwise be unstable on one peer's batch.
 */
export function sgdScaleOf({ loss, squares, effectiveRate, hasBatchNorm }: SgdMeasures, least: number): number {
  // With batch norm, cap the scale at `sqrt(least)`. Large steps then grow the weights and shrink the gradient, so the
  // Polyak step size overestimates the stable rate.
  const most = hasBatchNorm ? Math.sqrt(least) : 1;
  const stable = squares ? (STABLE_MULTIPLE * loss) / (effectiveRate * squares) : 1;
  return Math.max(least, Math.min(most, stable));
}
