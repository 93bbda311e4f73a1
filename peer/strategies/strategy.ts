import type { ExchangeConfig, SwarmConfig } from '../../src/config/swarm-config.ts';
import type { MethodStates } from '../../src/methods/method-states.ts';
import type { DeclaredParameters } from '../../src/methods/parameters.ts';
import type { Range } from '../../src/sum/delta.ts';
import type { CodedDelta } from '../accumulator/update-frames.ts';
import type { Accumulator } from '../accumulator/vectors/accumulator.ts';
import type { ResidualSelector } from '../accumulator/vectors/residual-selector.ts';
import type { Members } from '../membership/members.ts';
import type { PinnedPlan } from '../planner/round-planner.ts';
import type { SwarmClock } from '../progress/swarm-clock.ts';
import type { CreateCoordinator } from './coordinator.ts';

/** The partition that a round of a pinned plan or a baseline publishes. */
export interface PlannedPart {
  readonly config: SwarmConfig;
  readonly accumulator: Accumulator;
  readonly selector: ResidualSelector;
  readonly shard: number;
  readonly range: Range;
  /** The fraction of entries to send. A dense codec may use the equivalent number of bytes instead. */
  readonly density: number;
  /** Contains 0 for each pruned entry, which is never sent. Null if nothing is pruned. */
  readonly mask: Uint8Array | null;
  /** Where the strategy keeps what checkpoints must save. */
  readonly states?: MethodStates;
}

/** The settings of a pinned plan. The default exchange chooses them itself. */
export const PLAN_FIELDS = [
  'localSteps',
  'partitions',
  'density',
  'warmup',
  'lookahead',
  'contribution',
  'staleness',
] as const satisfies readonly (keyof ExchangeConfig)[];
export type PlanField = (typeof PLAN_FIELDS)[number];

/** Defines what the peers of a run exchange, and when. All strategies use the same learner, accumulator and network. */
export type Strategy = PlannedStrategy | PinnedStrategy;

interface StrategyTraits {
  /** Whether updates are sent to other peers. */
  readonly isShared: boolean;
  /** Whether each peer trains entirely on its own, so that its weights never affect another peer. */
  readonly isIsolated?: boolean;
  /** Whether peers sum their updates after every round. */
  readonly isCollective?: boolean;
  /** Whether the strategy works with `exchange.untrusted`. */
  readonly allowsUntrusted?: boolean;
  /** The settings of a pinned plan that have an effect on this strategy. */
  readonly settable: readonly PlanField[];
  /** Replaces the general defaults of such settings. */
  readonly defaults?: Partial<ExchangeConfig>;
  /** Exchange settings that the strategy overrides. */
  readonly fixed: Partial<ExchangeConfig>;
  /** The values in `exchange.parameters` that the strategy takes. */
  readonly parameters?: DeclaredParameters;
  /** Whether the number of partitions follows the measured link, unless it is set. */
  readonly followsLink?: boolean;
}

/** A strategy whose rounds the planner chooses. */
export interface PlannedStrategy extends StrategyTraits {
  readonly isPlanned: true;
}

/** A strategy that chooses its own rounds, and encodes its own updates. */
export interface PinnedStrategy extends StrategyTraits {
  readonly isPlanned?: false;
  /** Whether the steps of all peers are added to one model, so that they may be averaged. Defaults to `isShared`. */
  readonly addsUp?: boolean;
  /** Overrides `exchange.lookahead`. */
  readonly lookahead?: ExchangeConfig['lookahead'];
  /** The fraction of what an update omits from its partition that stays in the residual. Defaults to 1. */
  readonly errorFeedback?: number;
  /** Selects and encodes values from a partition of the residual, which it leaves unchanged. */
  encode(part: PlannedPart): CodedDelta;
  /** Returns the pinned plan. */
  settings(config: SwarmConfig): PinnedPlan;
  /** Set this if the strategy exchanges weights with its own protocol. */
  readonly createCoordinator?: CreateCoordinator;
  /** Set this if the peers do not learn of each other's progress from updates. */
  readonly createSwarmClock?: (members: Members, config: SwarmConfig) => SwarmClock;
}

/** Whether peers may wait for each other after every round, so that one peer's pause delays all of them. */
export function isSynchronous(strategy: Strategy, exchange: ExchangeConfig): boolean {
  return strategy.isCollective === true || exchange.staleness === 1;
}
