import type { ExchangeConfig } from '../../src/config/swarm-config.ts';
import { SKEWED_LABELS } from '../planner/label-skew.ts';

/** With IID shards and up to this many peers, the residual alone does at least as well as the recent steps. */
const RESIDUAL_MEMBERS = 8;
/** The longest delay for the residual alone. With 4 local steps, its factor reaches the cap of n at this delay. */
const RESIDUAL_DELAY_ROUNDS = 16;

export type LookaheadForm = ExchangeConfig['lookahead'];

/** The measurements that determine the lookahead. */
export interface LookaheadConditions {
  /** The number of peers that are training, including this one. */
  readonly members: number;
  /** The number of rounds between publishing an update and other peers applying it. At least 1. */
  readonly delayRounds: number;
  readonly localSteps: number;
  /** The total variation distance, in [0, 1], between the labels of this peer's shard and of the whole data set. */
  readonly labelSkew: number;
}

/** The multiples of its own vectors that a peer adds to the shared weights before it computes gradients. */
export interface Lookahead {
  readonly residual: number;
  /** For a decaying sum of its steps minus its updates. If it is not 0, it replaces the residual. */
  readonly recent: number;
}

/**
 * Estimates what the swarm has computed but not yet delivered. All n peers take similar steps at the same time. Without a
 * lookahead, each would learn again what the others have not delivered yet, and the sum would overshoot.
 */
export function lookaheadOf(form: LookaheadForm, conditions: LookaheadConditions): Lookahead {
  const { members, delayRounds, labelSkew } = conditions;
  if (typeof form === 'number') return { residual: form, recent: 0 };
  const isResidual = members <= RESIDUAL_MEMBERS && delayRounds <= RESIDUAL_DELAY_ROUNDS && labelSkew < SKEWED_LABELS;
  return form === 'auto' && isResidual
    ? { residual: residualFactor(conditions), recent: 0 }
    : { residual: 0, recent: members };
}

/**
 * Returns the factor c of a lookahead of `c * residual`. It errs on the high side: too small a factor ruins training,
 * while too large a factor costs only a few tenths of a point of accuracy. See docs/reference/strategies.md.
 */
export function residualFactor({ members: n, localSteps, delayRounds }: LookaheadConditions): number {
  return Math.min(n, Math.max(Math.sqrt(n), n / 4, (n * Math.sqrt(localSteps * delayRounds)) / 8));
}
