import type { StepHistory } from './step-history.ts';

/** How much of its own update a peer expects in the concurrent update of each other peer. Their batches differ. */
const IN_FLIGHT_SIMILARITY = 0.7;
/** The same for residuals, which also hold older noise. */
const RESIDUAL_SIMILARITY = 0.5;

/**
 * How an optimizer scales its steps. An `adaptive` one, such as Adam, divides by the gradient's magnitude, and a `linear`
 * one, such as SGD, does not.
 */
export type StepScaling = 'linear' | 'adaptive';

/**
 * Returns the factor on each peer's step of an adaptive optimizer. Such a step is equally long for any batch size, so
 * the factor makes the sum of all steps as long as one of them. It is `1/n` while the peers agree, as they do early in
 * training, and `1/sqrt(n)` once their gradients are mostly noise.
 */
export function normalizedContribution(members: number, agreement: number | null): number {
  return 1 / Math.sqrt(members * (1 + (members - 1) * Math.max(0, agreement ?? 1)));
}

export interface PendingConditions {
  /** The number of other peers that are training, and the number of those whose latest update has not arrived. */
  readonly others: number;
  readonly missing: number;
  readonly contribution: number;
  /** See `Learner.labelSkew`. */
  readonly labelSkew: number;
  readonly history: Pick<StepHistory, 'extrapolation' | 'agreement'> | null;
}

/** The multiples of its own vectors by which a peer accounts for what the swarm has computed but not yet delivered. */
export interface PendingFactors {
  readonly residual: number;
  /** For the updates that are in flight. It includes the peer's own, so it is at least 1. */
  readonly inFlight: number;
  /** For the latest step. It is negative if the others' steps cancel it, as they do when each has its own classes. */
  readonly step: number;
}

/** Without these, each peer would learn again what the others have not delivered yet, and the sum would overshoot. */
export function pendingFactors(conditions: PendingConditions): PendingFactors {
  const { others, missing, contribution, labelSkew, history } = conditions;
  const { extrapolation = 0, agreement = null } = history ?? {};
  // Extrapolated updates already stand in for a part of what is pending.
  const reduced = (factor: number) => Math.min(factor, Math.max(Math.sqrt(others + 1), factor / (1 + extrapolation)));
  // A peer never sees more than its own unscaled steps.
  const residual = reduced(Math.min(1 / contribution, 1 + RESIDUAL_SIMILARITY * others * (1 - labelSkew)));
  const inFlight = reduced(1 + IN_FLIGHT_SIMILARITY * missing * (1 - labelSkew));
  return { residual, inFlight, step: inFlight * Math.max(-1, Math.min(0, missing * (agreement ?? 0))) };
}
