import type { ExchangeConfig, SwarmConfig } from '../../src/swarm-config.ts';
import type { ExchangeSetting, PublishingPolicy } from '../replica/publishing/publisher.ts';
import type { CreateCoordinator } from './coordinator.ts';

/** Defines what the peers of a run exchange, and when. All strategies use the same learner and network. */
export interface Strategy extends PublishingPolicy {
  /** Whether `exchange.control: auto` may tune the rounds. */
  readonly isAdjustable: boolean;
  /** Whether the rounds are planned from the measured link. Receivers then confirm the arrival of each update. */
  readonly isAdaptive?: boolean;
  /** Exchange settings that the strategy overrides. */
  readonly fixed: Partial<ExchangeConfig>;
  /** Strategies with the same value here produce identical steps for a given seed, regardless of timing. */
  readonly learnsAs?: string;
  /** Returns a function from the swarm's sample count to a round's settings. Unused if the controller is active. */
  settings(config: SwarmConfig): (swarmSamples: number) => ExchangeSetting;
  /** Set this if the strategy exchanges weights with its own protocol. */
  readonly createCoordinator?: CreateCoordinator;
}

/** Whether peers may wait for each other after every round, so that one peer's pause delays all of them. */
export function isSynchronous(
  { isCollective = false, isAdaptive = false }: Strategy,
  { staleness }: ExchangeConfig,
): boolean {
  return isCollective || isAdaptive || staleness === 1;
}
