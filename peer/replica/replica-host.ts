import type { EncodedSnapshot } from '../../protocols/snapshot/recent-snapshots.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import type { ByteStore, ReadableBytes } from '../../src/support/spool.ts';
import type { CheckpointHead } from '../checkpoint/checkpoint.ts';
import type { EncodedCheckpoint } from '../checkpoint/checkpoint-store.ts';
import type { SiteShare } from '../membership/site-weights.ts';
import type { ExchangeSetting } from './publishing/publisher.ts';

/** A received frame that the inbox has validated and put in order. */
export interface ArrivedFrame {
  readonly origin: OriginKey;
  readonly bytes: Uint8Array;
}

/** Describes a learner's compute backend and data. */
export interface LearnerInfo {
  readonly backend: string;
  readonly shardSamples: number;
  /** The number of samples of the shard's most frequent classes, by name. */
  readonly classCounts?: Readonly<Record<string, number>> | undefined;
  /** Whether this peer's steps count in proportion to `shardSamples`, as in FedAvg. By default all peers count alike. */
  readonly countsBySize?: boolean;
  readonly testSamples: number;
  /** A hash of the data set, used to detect peers that have different data. See `Dataset`. */
  readonly dataDigest: string | null;
  /** Problems found while loading the data and the backend. */
  readonly warnings?: readonly { readonly code: string; readonly message: string }[];
}

export interface ReplicaInfo extends LearnerInfo {
  /** The version vector at startup. It is empty unless the replica was restored from a checkpoint. */
  readonly vector: readonly (readonly [OriginKey, number])[];
}

/** The state of the swarm at the start of a round, and the plan for that round. */
export interface RoundConditions {
  /** The number of contributing peers, including this one. */
  readonly members: number;
  /** Defaults to that of equal sites. */
  readonly site?: SiteShare;
  readonly swarmSamples: number;
  /** The number of samples that this peer has trained on, including those before any restart. */
  readonly ownSamples: number;
  /** The measured number of rounds between publishing an update and other peers applying it. */
  readonly delayRounds: number;
  /** The local steps, partitions and density of this round. */
  readonly setting: ExchangeSetting;
  /** The peers that were expelled since the last round, if any. */
  readonly expelled?: readonly PeerName[];
}

/** A fingerprint mismatch: the updates applied from `origin`, up to `sequence`, differ from those it published. */
export interface Drift {
  readonly origin: OriginKey;
  readonly sequence: number;
}

/** An update that the replica has moved from the residual to the shared sum. */
export interface PublishedUpdate {
  /** The encoded frame, or null if there is nothing to send. */
  readonly frame: { readonly sequence: number; readonly bytes: Uint8Array } | null;
  /** The fraction of the partition's residual, by L1 norm, that was not published. Omitted if it is not measured. */
  readonly residualShare?: number | undefined;
  /** Whether the partition had values that are too large for one update. */
  readonly isClipped?: boolean;
}

/** The local steps of one round. */
export interface TrainedRound {
  /** Omitted if the steps are still in the residual, for the engine to publish in the background. */
  readonly published?: PublishedUpdate;
  readonly samples: number;
  readonly localSteps: number;
  readonly loss: number;
  readonly lookahead: string;
  readonly computeMs: number;
  readonly codecMs: number;
  /** The time for which training stopped apart from coding and waiting. Defaults to 0. */
  readonly pausedMs?: number;
  /** How far the shard is from IID, in [0, 1]: the measured conflict. Defaults to 0. */
  readonly skew?: number | undefined;
  readonly drifts: readonly Drift[];
  /** The peers whose updates harm the model. Present only if the poisoning detector ran in this round. */
  readonly harmful?: readonly PeerName[];
  /** The reason why the round's steps were discarded. Omitted if they were published. */
  readonly discarded?: string;
}

/** Instructions for replacing the shared sum with another peer's snapshot. */
export interface Adoption {
  readonly snapshot: ByteStore;
  /** The version vector that the sender announced for the snapshot. */
  readonly vector: readonly (readonly [OriginKey, number])[];
  /** Updates in this peer's log that the snapshot lacks, in the order in which to apply them. */
  readonly replay: readonly ArrivedFrame[];
  /** Null unless adopting the snapshot drops some of this peer's own updates. */
  readonly abandoned: {
    /** This peer's updates after this sequence number go back into the residual. */
    readonly above: number;
    readonly updates: readonly ArrivedFrame[];
    /** The origin to publish under from now on. */
    readonly next: OriginKey;
  } | null;
}

/** The version vector and the fingerprint of the shared sum. */
export interface SumCheck {
  readonly vector: readonly (readonly [OriginKey, number])[];
  readonly fingerprint: string;
  /** Whether the fingerprint matches the updates that were applied. */
  readonly fingerprintHolds: boolean;
}

/**
 * The engine's interface to the replica, which owns the shared sum and the residual and may live in another thread.
 * Calls run one at a time, in the order they were made.
 */
export interface ReplicaHost {
  /** Whether a long operation would hold up `publish`. */
  readonly isBusy?: boolean;
  /** Whether it reports the time of `absorb` to `RoundDriver.coded` itself, because that also waits for other work. */
  readonly timesAbsorbing?: boolean;
  /**
   * Loads everything that does not depend on the shard, so that a missing file is reported before the peer is assigned
   * a shard. Throws the same errors as `start`.
   */
  prepare?(): Promise<void>;
  /**
   * Loads the data and the model, and resumes from `checkpoint` if there is one. Throws DATA_MISSING, DATA_CORRUPT or
   * BACKEND_UNAVAILABLE, or MESSAGE_INVALID if the checkpoint was written for a different model.
   */
  start(checkpoint: ReadableBytes | null): Promise<ReplicaInfo>;
  /**
   * Encodes partitions of the residual, and moves them to the shared sum. Throws TRAINING_DIVERGED. A pinned plan has no
   * use for it, because each of its rounds comes with its update.
   */
  publish?(setting: ExchangeSetting, parts: readonly UpdatePart[]): Promise<PublishedUpdate[]>;
  /** The number of partitions that `publish` can work on at once. Defaults to 1. */
  readonly width?: number;
  /** Adds received updates to the shared sum. */
  absorb(arrived: readonly ArrivedFrame[]): Promise<readonly Drift[]>;

  /** Encodes the shared sum for a peer that is too far behind to catch up from the update logs. */
  snapshot(): Promise<EncodedSnapshot>;
  /**
   * Replaces the shared sum with a snapshot. Call it between rounds. Throws MESSAGE_INVALID and changes nothing if the
   * snapshot is corrupt or does not match the announced version vector.
   */
  adopt(adoption: Adoption): Promise<readonly Drift[]>;
  /** Serializes the state that a restarted process needs to resume. */
  checkpoint(head: CheckpointHead): Promise<EncodedCheckpoint>;
}

/** A partition to publish, and the sample count that its update announces. */
export interface UpdatePart extends Pick<RoundConditions, 'ownSamples'> {
  readonly partition: number;
}
