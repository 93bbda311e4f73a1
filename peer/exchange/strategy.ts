import type { ExchangeConfig, SwarmConfig } from '../../src/swarm-config.ts';
import type { ExchangeSetting, PublishingPolicy } from '../replica/publisher.ts';
import type { CreateCoordinator } from './coordinator.ts';

/** How the peers of a run exchange what they learn. The learner and the network are the same for all strategies. */
export interface Strategy extends PublishingPolicy {
  /** Whether `exchange.control: auto` may tune the rounds. */
  readonly isAdjustable: boolean;
  /** Exchange settings that the strategy dictates. */
  readonly fixed: Partial<ExchangeConfig>;
  /** Strategies with the same value take identical steps for one seed, however long their rounds take. */
  readonly learnsAs?: string;
  /** The settings of a round that starts after `swarmSamples`, unless the controller chooses them. */
  settings(config: SwarmConfig): (swarmSamples: number) => ExchangeSetting;
  /** For a strategy that moves weights by a protocol of its own. */
  readonly createCoordinator?: CreateCoordinator;
}

/** Whether peers wait for each other after every round, so that one peer's pause delays all of them. */
export function isInStep({ isCollective = false }: Strategy, { staleness }: ExchangeConfig): boolean {
  return isCollective || staleness === 1;
}
