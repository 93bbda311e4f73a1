import type { ExchangeConfig } from '../../src/swarm-config.ts';
import type { StepHistory } from './step-history.ts';

/** How much of its own update a peer expects in the concurrent update of each other peer. Their batches differ. */
const IN_FLIGHT_SIMILARITY = 0.7;
/** The same for residuals, which also hold older noise. */
const RESIDUAL_SIMILARITY = 0.5;
/** A shard with at least this much label skew is treated as non-IID. */
export const SKEWED_LABELS = 0.25;
/** With IID shards and up to this many peers, the residual alone does at least as well as the recent steps. */
const RESIDUAL_MEMBERS = 8;
/** The longest delay for the residual alone. With 4 local steps, its factor reaches the cap of n at this delay. */
const RESIDUAL_DELAY_ROUNDS = 16;

/** `in-flight` is the default. The others are the values of `exchange.lookahead` in a pinned plan. */
export type LookaheadForm = 'in-flight' | ExchangeConfig['lookahead'];

/** The measurements that determine the lookahead. */
export interface LookaheadConditions {
  /** The number of peers that are training, including this one. */
  readonly members: number;
  /** The number of other peers whose latest update has not arrived. Defaults to all of them. */
  readonly missing?: number;
  /** The number of rounds between publishing an update and other peers applying it. At least 1. */
  readonly delayRounds: number;
  readonly localSteps: number;
  /** The factor by which this peer's steps are scaled. Defaults to 1. */
  readonly contribution?: number;
  /** The total variation distance, in [0, 1], between the labels of this peer's shard and of the whole data set. */
  readonly labelSkew: number;
}

/** The multiples of its own vectors that a peer adds to the shared weights before it computes gradients. */
export interface Lookahead {
  readonly residual: number;
  /** For its updates that are in flight. This includes the peer's own copy, so it is at least 1. */
  readonly inFlight: number;
  /** For its latest step. It is negative if the others' steps cancel it, as they do when each has its own classes. */
  readonly step: number;
  /** For a decaying sum of its steps minus its updates. If it is not 0, it replaces the other three. */
  readonly recent: number;
}

/**
 * Estimates what the swarm has computed but not yet delivered. All n peers take similar steps at the same time. Without a
 * lookahead, each would learn again what the others have not delivered yet, and the sum would overshoot.
 */
export function lookaheadOf(
  form: LookaheadForm,
  conditions: LookaheadConditions,
  history: Pick<StepHistory, 'extrapolation' | 'agreement'> | null,
): Lookahead {
  const { members, missing = members - 1, delayRounds, contribution = 1, labelSkew } = conditions;
  if (form !== 'in-flight') {
    const none = { residual: 0, inFlight: 1, step: 0, recent: 0 };
    if (typeof form === 'number') return { ...none, residual: form };
    const isResidual = members <= RESIDUAL_MEMBERS && delayRounds <= RESIDUAL_DELAY_ROUNDS && labelSkew < SKEWED_LABELS;
    return form === 'auto' && isResidual
      ? { ...none, residual: residualFactor(conditions) }
      : { ...none, recent: members };
  }
  const { extrapolation = 0, agreement = null } = history ?? {};
  // Extrapolated updates already stand in for a part of what is undelivered.
  const reduced = (factor: number) => Math.min(factor, Math.max(Math.sqrt(members), factor / (1 + extrapolation)));
  // A peer never sees more than its own unscaled steps.
  const residual = reduced(Math.min(1 / contribution, 1 + RESIDUAL_SIMILARITY * (members - 1) * (1 - labelSkew)));
  const inFlight = reduced(1 + IN_FLIGHT_SIMILARITY * missing * (1 - labelSkew));
  return { residual, inFlight, step: inFlight * Math.max(-1, Math.min(0, missing * (agreement ?? 0))), recent: 0 };
}

/**
 * Returns the factor c of a lookahead of `c * residual`. It errs on the high side: too small a factor ruins training,
 * while too large a factor costs only a few tenths of a point of accuracy. See peer/strategies/README.md.
 */
export function residualFactor({ members: n, localSteps, delayRounds }: LookaheadConditions): number {
  return Math.min(n, Math.max(Math.sqrt(n), n / 4, (n * Math.sqrt(localSteps * delayRounds)) / 8));
}
