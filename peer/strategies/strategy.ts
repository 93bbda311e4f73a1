import type { ExchangeConfig, SwarmConfig } from '../../src/swarm-config.ts';
import type { Members } from '../membership/members.ts';
import type { SwarmClock } from '../progress/swarm-clock.ts';
import type { ExchangeSetting, Publisher, PublisherComponents } from '../replica/publishing/publisher.ts';
import type { CreateCoordinator } from './coordinator.ts';

/** The part of a strategy that runs on the replica thread. */
export interface PublishingPolicy {
  /** Whether updates are sent to other peers. */
  readonly isShared: boolean;
  /** Whether each peer trains entirely on its own, so that its weights never affect another peer. */
  readonly isIsolated?: boolean;
  /** Whether the steps of all peers are added to one model, so that they may be averaged. Defaults to `isShared`. */
  readonly addsUp?: boolean;
  /** Whether peers reduce their updates to one sum after every round. If so, updates carry no fingerprint. */
  readonly isCollective?: boolean;
  /** Overrides `exchange.lookahead`. */
  readonly lookahead?: ExchangeConfig['lookahead'];
  createPublisher(components: PublisherComponents): Publisher;
}

/** Defines what the peers of a run exchange, and when. All strategies use the same learner and network. */
export interface Strategy extends PublishingPolicy {
  /** Whether `exchange.control: auto` replaces the strategy's pinned plan with the default exchange. */
  readonly isAdjustable: boolean;
  /** Exchange settings that the strategy overrides. */
  readonly fixed: Partial<ExchangeConfig>;
  /** Returns the pinned plan: a function from the swarm's sample count to a round's settings. */
  settings(config: SwarmConfig): (swarmSamples: number) => ExchangeSetting;
  /** Set this if the strategy exchanges weights with its own protocol. */
  readonly createCoordinator?: CreateCoordinator;
  /** Set this if the peers do not learn of each other's progress from updates. */
  readonly createSwarmClock?: (members: Members, config: SwarmConfig) => SwarmClock;
}

/** Whether a run uses the default exchange, whose rounds are planned from the measured link. */
export function isPlanned({ isAdjustable }: Strategy, { control }: ExchangeConfig): boolean {
  return isAdjustable && control === 'auto';
}

/** Whether peers may wait for each other after every round, so that one peer's pause delays all of them. */
export function isSynchronous(strategy: Strategy, exchange: ExchangeConfig): boolean {
  return strategy.isCollective === true || exchange.staleness === 1;
}

/** Returns the upload budget in bytes per second, or null for none. A pinned plan cannot adapt to one, and ignores it. */
export function uploadBudgetOf(exchange: ExchangeConfig, strategy: Strategy): number | null {
  return isPlanned(strategy, exchange) ? exchange.budgetBytesPerSecond : null;
}
