import type { EncodedDelta } from '../../src/codecs/update-code.ts';
import type { Delta } from '../../src/sum/delta.ts';
import type { ExchangeConfig, SwarmConfig } from '../../src/swarm-config.ts';
import type { Replica } from './replica.ts';
import type { RoundTimes } from './residual-age.ts';
import type { ResidualEntries } from './residual-entries.ts';
import type { UpdateGuard } from './update-guard.ts';

/** The part of a strategy that runs next to the replica. */
export interface PublishingPolicy {
  /** Whether updates are sent to other peers. */
  readonly isShared: boolean;
  /** Whether one model receives the steps of all peers, so that each counts as a share of their mean. Defaults to `isShared`. */
  readonly addsUp?: boolean;
  /** Whether peers reduce their updates to one sum after every round, so that single updates cannot be verified by hash. */
  readonly isCollective?: boolean;
  /** Overrides `exchange.lookahead`. */
  readonly lookahead?: ExchangeConfig['lookahead'];
  createPublisher(components: PublisherComponents): Publisher;
}

/** The factor on each step as it enters the residual, when `members` peers contribute. */
export function contributionOf(policy: PublishingPolicy, exchange: ExchangeConfig, members: number): number {
  const { isShared, addsUp = isShared } = policy;
  return addsUp && exchange.contribution === 'mean' ? 1 / members : 1;
}

/** How much a round takes and tells. */
export interface ExchangeSetting {
  /** H: local steps of the round. */
  readonly localSteps: number;
  /** p: slices of the parameter vector, of which the round publishes one. */
  readonly partitions: number;
  /** d: share of the slice's entries that the publication carries. */
  readonly density: number;
}

/** Chooses what a peer publishes. */
export interface Publisher {
  /** Chooses and codes what leaves `residual` at the end of a round. The caller moves it. Throws TRAINING_DIVERGED. */
  publication(moment: PublicationMoment): Promise<Publication>;
}

export interface PublisherComponents {
  readonly config: SwarmConfig;
  readonly replica: Replica;
  /** What is residual in it. */
  readonly entries: ResidualEntries;
  /** Checks each update before it is published. */
  readonly guard?: Pick<UpdateGuard, 'check'> | undefined;
  /** Offset of this peer in the partition schedule, so that peers are out of phase. */
  readonly phase: number;
  /** When what is in `residual` was there; null where nothing is. */
  readonly sinceMs: number | null;
}

/** Where in the run a publication is made. */
export interface PublicationMoment extends RoundTimes {
  readonly round: number;
  readonly setting: ExchangeSetting;
  /** Entries with 0 are pruned and do not compete; null where nothing is. */
  readonly mask: Uint8Array | null;
}

/** What a round ends with: a part of `residual`, quantized and coded. */
export interface Publication {
  readonly partition: number;
  readonly partitions: number;
  /** Number of the update code. */
  readonly code: number;
  readonly encoded: EncodedDelta;
  readonly delta: Delta;
  /** Whether most of the partition stays behind: then momentum of what is sent may be masked. */
  readonly sparse: boolean;
  /** Mean time that the content waited in `residual`. */
  readonly residualMs: number;
  /** Share of the partition's mass (sum of |residual|) that stays behind. */
  readonly residualShare: number;
}
