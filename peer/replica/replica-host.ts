import type { MadeSnapshot } from '../../protocols/snapshot/recent-snapshots.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import type { Scores } from '../../src/tasks/metrics.ts';
import type { ExchangeSetting } from './publisher.ts';

/** A frame that the network side has validated and put in order. */
export interface ArrivedFrame {
  readonly origin: OriginKey;
  readonly bytes: Uint8Array;
}

export interface LearnerInfo {
  readonly backend: string;
  readonly shardSamples: number;
  readonly testSamples: number;
  /** See `Dataset`. */
  readonly dataDigest: string | null;
  /** Problems found while loading the data and the backend. */
  readonly warnings?: readonly { readonly code: string; readonly message: string }[];
}

export interface ReplicaInfo extends LearnerInfo {
  /** What is applied: nothing, but after a checkpoint. */
  readonly vector: readonly (readonly [OriginKey, number])[];
}

/** What the network side knows when a round starts. */
export interface RoundInput {
  readonly arrived: readonly ArrivedFrame[];
  /** Peers contributing, this one included. */
  readonly members: number;
  readonly swarmSamples: number;
  /** Of them this peer's own, over all its processes. */
  readonly ownSamples: number;
  /** Rounds from an update's publication to its application elsewhere. */
  readonly delayRounds: number;
  /** How much this round takes and tells. */
  readonly setting: ExchangeSetting;
  /** Peers that were expelled since the last round; left out where nobody was. */
  readonly expelled?: readonly PeerName[];
}

/** An origin whose own hash of what it published differs from what was applied of it. */
export interface Drift {
  readonly origin: OriginKey;
  readonly sequence: number;
}

export interface RoundOutput {
  /** The frame to publish, complete; null where the strategy shares nothing. */
  readonly frame: { readonly sequence: number; readonly bytes: Uint8Array } | null;
  /** Samples of this round. */
  readonly samples: number;
  readonly localSteps: number;
  /** Share of the partition's mass (sum of |residual|) that the publication left behind. */
  readonly residualShare: number;
  /** Mean time that what it carries has waited in `residual`. */
  readonly residualMs: number;
  readonly loss: number;
  readonly lookahead: string;
  readonly computeMs: number;
  readonly codecMs: number;
  readonly drifts: readonly Drift[];
  /** All peers whose updates do harm, where this round has looked at them. */
  readonly harmful?: readonly PeerName[];
  /** Why the round's steps were discarded instead of published, if they were. */
  readonly discarded?: string;
}

/**
 * On the stand-in samples while running; on the whole test set to confirm, unless a few samples rule the target out; at the end also of
 * the weights trained on, which costs as much again.
 */
export type EvaluationScope = 'stand-in' | 'whole' | 'final';

/** Scores of the shared replica as it would be shipped, and of the weights this peer trains on. */
export interface ReplicaScores extends Scores {
  /** Null but at the end, and where the task has no accuracy. */
  readonly latentAccuracy: number | null;
  /** Of the file that would be shipped; null where no target asks for it. */
  readonly replicaBytes: number | null;
  /** Whether they are of the whole test set. */
  readonly whole: boolean;
  readonly tookMs: number;
  /** Whether the fingerprint equation held. */
  readonly fingerprintHolds: boolean;
}

/** How to put another peer's S in the place of the own. */
export interface Adoption {
  readonly snapshot: Uint8Array;
  /** Where the snapshot stands, as its source told before it came. */
  readonly vector: readonly (readonly [OriginKey, number])[];
  /** Updates that the snapshot lacks and this peer holds, in an order in which they can be applied. */
  readonly replay: readonly ArrivedFrame[];
  /** Set where own updates are lost to the shared sum. */
  readonly givenUp: {
    /** Own updates beyond this sequence go back into `residual`. */
    readonly above: number;
    readonly updates: readonly ArrivedFrame[];
    /** The origin to publish under from now on. */
    readonly next: OriginKey;
  } | null;
}

/** The `.mur` file that a peer leaves. */
export interface Shipped {
  /** Where it lies; null where nobody wants it, or where it could not be written. */
  readonly file: string | null;
  readonly replicaBytes: number;
  /** Why it could not be written. */
  readonly problem?: string;
}

/** S and the applied vector at one instant. */
export interface SumState {
  readonly values: Int32Array;
  readonly vector: readonly (readonly [OriginKey, number])[];
  readonly fingerprint: string;
  readonly fingerprintHolds: boolean;
}

/**
 * The replica side of a peer: S, `residual`, optimizer, data, compute, and the vector of what is applied. A real peer's lives
 * in a worker thread. Calls are answered one after the other, in their order.
 */
export interface ReplicaHost {
  /** Loads what takes no shard, so that what is missing is found before one is agreed on. Throws what `start` throws. */
  prepare(): Promise<void>;
  /**
   * Loads data and model, and goes on from a checkpoint where one is given. Throws DATA_MISSING, DATA_CORRUPT,
   * BACKEND_UNAVAILABLE, and MESSAGE_INVALID where the checkpoint is none of this model.
   */
  start(checkpoint: Uint8Array | null): Promise<ReplicaInfo>;
  /** One whole round; see ARCHITECTURE.md. */
  round(input: RoundInput): Promise<RoundOutput>;
  /** Applies frames without training, while the peer waits. */
  absorb(arrived: readonly ArrivedFrame[]): Promise<readonly Drift[]>;
  /** @param swarmSamples by which the replica's masks and codebooks are to be up to date */
  evaluate(scope: EvaluationScope, swarmSamples: number): Promise<ReplicaScores>;
  sumState(): Promise<SumState>;
  /** Writes the replica as this peer ships it. */
  ship(): Promise<Shipped>;
  /** After a failure: returns to the best evaluated weights if the current ones are worse. Only `ship` may follow. */
  rollBack(): Promise<void>;
  /** For others that are too far behind. */
  snapshot(): Promise<MadeSnapshot>;
  /** Between rounds. Throws MESSAGE_INVALID and changes nothing where the snapshot is bad, or stands elsewhere than told. */
  adopt(adoption: Adoption): Promise<readonly Drift[]>;
  /** What a later process needs to go on from here. */
  checkpoint(): Promise<Uint8Array>;
  stop(): Promise<void>;
}
