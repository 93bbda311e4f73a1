import type { SumName } from '../../protocols/reduce/sums.ts';
import type { EncodedDelta } from '../../src/compression/updates/update-code.ts';
import type { Manifest } from '../../src/manifest.ts';
import type { Layout } from '../../src/models/layout.ts';
import type { Delta } from '../../src/sum/delta.ts';
import type { Lookahead } from '../replica/lookahead.ts';
import type { RoundTimes } from '../replica/pending-age.ts';
import type { PendingEntries } from '../replica/pending-entries.ts';
import type { Replica } from '../replica/replica.ts';
import type { UpdateGuard } from '../replica/update-guard.ts';

/** How peers without a common sum bring their models together. */
export type MixingName = 'pairs' | 'fragments' | 'server' | 'server-by-age';

/** How a run's peers exchange what they learn. Everything else (compute, data, network) is the same for all strategies. */
export interface Strategy {
  /** Whether publications go to other peers. */
  readonly isShared: boolean;
  /** How peers add up what all publish in a round; left out, each gets the others' updates as they are. */
  readonly sum?: SumName;
  /** Of such a strategy: the one whose steps it takes, itself or another. What is learnt then follows from the seed, however long rounds take. */
  readonly learnsAs?: string;
  /** Of such a strategy: makes what all do with a sum, for vectors of so many entries. Left out, it is taken as it is. */
  readonly createOuterStep?: (size: number) => OuterStep;
  /** Where each peer publishes to itself alone: how their models come together; left out, they do not. */
  readonly mixing?: MixingName;
  /** Whether one model takes in the steps of all peers, so that each is a share of their mean; left out, as `isShared` says. */
  readonly addsUp?: boolean;
  /** Whether `exchange.control: auto` may set the rounds. */
  readonly isAdjustable: boolean;
  /** Fields of the manifest that it leaves no choice about. */
  readonly fixed: Partial<Manifest['exchange']>;
  /** How much a round takes and tells that starts after so many samples of the swarm, where the manifest says it. */
  settings(manifest: Manifest): (swarmSamples: number) => ExchangeSetting;
  /** For the replica of one peer. */
  createPublisher(components: PublisherComponents): Publisher;
}

/** Changes the sum of a round's publications, in fixed point, in the same way at every peer. */
export type OuterStep = (sum: Int32Array) => void;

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
  readonly lookahead: Lookahead;
  /** Chooses and codes what leaves `pending` at the end of a round. The caller moves it. Throws TRAINING_DIVERGED. */
  publication(moment: PublicationMoment): Promise<Publication>;
}

export interface PublisherComponents {
  readonly manifest: Manifest;
  readonly layout: Layout;
  readonly replica: Replica;
  /** What is pending in it. */
  readonly entries: PendingEntries;
  /** Checks each update before it is published. */
  readonly guard?: Pick<UpdateGuard, 'check'> | undefined;
  /** Offset of this peer in the partition schedule, so that peers are out of phase. */
  readonly phase: number;
  /** When what is in `pending` was there; null where nothing is. */
  readonly sinceMs: number | null;
}

/** Where in the run a publication is made. */
export interface PublicationMoment extends RoundTimes {
  readonly round: number;
  readonly setting: ExchangeSetting;
  /** Entries with 0 are pruned and do not compete; null where nothing is. */
  readonly mask: Uint8Array | null;
}

/** What a round ends with: a part of `pending`, quantised and coded. */
export interface Publication {
  readonly partition: number;
  readonly partitions: number;
  /** Number of the update code. */
  readonly code: number;
  readonly encoded: EncodedDelta;
  readonly delta: Delta;
  /** Whether most of the partition stays behind: then momentum of what is sent may be masked. */
  readonly sparse: boolean;
  /** Mean time that the content waited in `pending`. */
  readonly pendingMs: number;
  /** Share of the partition's mass (sum of |pending|) that stays behind. */
  readonly pendingShare: number;
}
