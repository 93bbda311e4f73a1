import type { ExchangeConfig } from '../../src/swarm-config.ts';
import { contributionFactor, MAX_DIRECT_PEERS } from '../../src/swarm-config.ts';
import { conflictBoost } from './fair-weight.ts';
import { SKEWED_LABELS } from './lookahead.ts';
import type { StepHistory } from './step-history.ts';
import type { StepScaling } from './step-scaling.ts';

/** The mean of many peers' steps has so little noise that it can be this many times as long. Six is too much for 64. */
const MAX_SIZE_BOOST = 3;
/** A long round ends near a local optimum, which a boost would overshoot. This limits the boost times the steps. */
const MAX_BOOSTED_STEPS = 12;

export interface ContributionConditions {
  /** The rule for all steps but single ones of an adaptive optimizer. */
  readonly rule: ExchangeConfig['contribution'];
  readonly scaling: StepScaling;
  readonly members: number;
  readonly localSteps: number;
  /** Whether the peer waits for the others' updates between rounds. */
  readonly waits: boolean;
  /** Null if the steps are not recorded. */
  readonly history: Pick<StepHistory, 'agreement'> | null;
}

/**
 * Returns the factor on each peer's steps. The step of an adaptive optimizer is equally long for any batch size, so its
 * factor makes the sum of all steps as long as one of them. That is `1/n` while the peers agree, as they do early in
 * training, and `1/sqrt(n)` once their gradients are mostly noise.
 */
export function contributionOf({ rule, scaling, members, localSteps, waits, history }: ContributionConditions): number {
  if (history === null || localSteps !== 1 || scaling === 'linear') {
    return contributionFactor(rule, members, { steps: localSteps, waits });
  }
  return 1 / Math.sqrt(members * (1 + (members - 1) * Math.max(0, history.agreement ?? 1)));
}

/** Returns a further factor for a learner whose steps are averaged under the default exchange. */
export function boostOf({ scaling, members, localSteps, history }: ContributionConditions, labelSkew: number): number {
  // A pinned plan has no history, and the factor on single normalized steps follows the measured agreement.
  if (history === null || members === 1 || (localSteps === 1 && scaling === 'adaptive')) return 1;
  const forSize = Math.min(MAX_SIZE_BOOST, MAX_BOOSTED_STEPS / localSteps, members / MAX_DIRECT_PEERS);
  return Math.max(forSize, conflictBoost(scaling, labelSkew >= SKEWED_LABELS ? 1 : 0));
}
