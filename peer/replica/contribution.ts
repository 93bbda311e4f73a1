import type { ExchangeConfig } from '../../src/swarm-config.ts';
import { contributionFactor } from '../../src/swarm-config.ts';
import type { StepHistory } from './step-history.ts';

/**
 * How an optimizer scales its steps. An `adaptive` one, such as Adam, divides by the gradient's magnitude, and a `linear`
 * one, such as SGD, does not.
 */
export type StepScaling = 'linear' | 'adaptive';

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
