import type { EncodedSnapshot } from '../../../protocols/snapshot/recent-snapshots.ts';
import type { OriginKey, PeerName } from '../../../src/sum/origin.ts';
import type { ByteStore } from '../../../src/support/spool.ts';
import type { Scores } from '../../../src/tasks/metrics.ts';
import type { EvaluationScope, LearnerInfo } from '../learner.ts';
import type { ExchangeSetting } from '../publishing/publisher.ts';

/** A received frame that the inbox has validated and put in order. */
export interface ArrivedFrame {
  readonly origin: OriginKey;
  readonly bytes: Uint8Array;
}

export interface ReplicaInfo extends LearnerInfo {
  /** The version vector at startup. It is empty unless the replica was restored from a checkpoint. */
  readonly vector: readonly (readonly [OriginKey, number])[];
}

/** What the network thread passes to the replica at the start of a round. */
export interface RoundInput {
  readonly arrived: readonly ArrivedFrame[];
  /** The number of contributing peers, including this one. */
  readonly members: number;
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

/** What the replica returns to the network thread at the end of a round. */
export interface RoundOutput {
  /** The encoded frame to publish, or null if the strategy shares no updates. */
  readonly frame: { readonly sequence: number; readonly bytes: Uint8Array } | null;
  /** The number of samples trained on in this round. */
  readonly samples: number;
  readonly localSteps: number;
  /** The fraction of the partition's residual, by L1 norm, that was not published. */
  readonly residualShare: number;
  /** The mean time that the published values waited in the residual. */
  readonly residualMs: number;
  readonly loss: number;
  readonly lookahead: string;
  readonly computeMs: number;
  readonly codecMs: number;
  readonly drifts: readonly Drift[];
  /** The peers whose updates harm the model. Present only if the poisoning detector ran in this round. */
  readonly harmful?: readonly PeerName[];
  /** The reason why the round's steps were discarded. Omitted if they were published. */
  readonly discarded?: string;
}

/** The result of evaluating the shared weights in the form in which they would be saved. */
export interface ReplicaScores extends Scores {
  /** The accuracy of the local weights. Null except in the final evaluation of a task that has an accuracy. */
  readonly latentAccuracy: number | null;
  /** The size that the model file would have, or null if the target does not limit it. */
  readonly replicaBytes: number | null;
  /** Whether the whole test set was used. */
  readonly whole: boolean;
  readonly tookMs: number;
  /** Whether the fingerprint of the shared sum matches the updates that were applied to it. */
  readonly fingerprintHolds: boolean;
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

/** The result of saving a peer's `.mur` model file. */
export interface SavedModel {
  /** The path of the file, or null if no file was requested or writing failed. */
  readonly file: string | null;
  readonly replicaBytes: number;
  /** The reason why writing failed. */
  readonly problem?: string;
}

/** A copy of the shared sum, with its version vector and fingerprint. */
export interface SumState {
  readonly values: Int32Array;
  readonly vector: readonly (readonly [OriginKey, number])[];
  readonly fingerprint: string;
  readonly fingerprintHolds: boolean;
}

/**
 * The network thread's interface to the replica, which owns the shared sum, the residual and the learner. With the
 * built-in trainer, the replica runs in a worker thread. Calls run one at a time, in the order they were made.
 */
export interface ReplicaHost {
  /**
   * Loads everything that does not depend on the shard, so that a missing file is reported before the peer is assigned
   * a shard. Throws the same errors as `start`.
   */
  prepare(): Promise<void>;
  /**
   * Loads the data and the model, and resumes from `checkpoint` if there is one. Throws DATA_MISSING, DATA_CORRUPT or
   * BACKEND_UNAVAILABLE, or MESSAGE_INVALID if the checkpoint was written for a different model.
   */
  start(checkpoint: Uint8Array | null): Promise<ReplicaInfo>;
  /** Applies the received updates, trains, and encodes one update. See ARCHITECTURE.md. */
  round(input: RoundInput): Promise<RoundOutput>;
  /** Applies received updates without training. Used while the peer is waiting. */
  absorb(arrived: readonly ArrivedFrame[]): Promise<readonly Drift[]>;
  /** Evaluates the shared weights, after bringing pruning masks and codebooks up to date for `swarmSamples`. */
  evaluate(scope: EvaluationScope, swarmSamples: number): Promise<ReplicaScores>;
  sumState(): Promise<SumState>;
  /** Saves the model file. */
  saveModel(): Promise<SavedModel>;
  /** Restores the best evaluated weights if the current ones are worse. Call it after a failure, just before saving. */
  rollBack(): Promise<void>;
  /** Encodes the shared sum for a peer that is too far behind to catch up from the update logs. */
  snapshot(): Promise<EncodedSnapshot>;
  /**
   * Replaces the shared sum with a snapshot. Call it between rounds. Throws MESSAGE_INVALID and changes nothing if the
   * snapshot is corrupt or does not match the announced version vector.
   */
  adopt(adoption: Adoption): Promise<readonly Drift[]>;
  /** Serializes the state that a restarted process needs to resume. */
  checkpoint(): Promise<Uint8Array>;
  stop(): Promise<void>;
}
