import type { Path } from '../../protocols/network.ts';
import type { BytesByKind } from '../../protocols/traffic.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { MemoryUse } from '../../src/system/process-memory.ts';

/** Median and 99th percentile. */
export interface Quantiles {
  readonly p50: number;
  readonly p99: number;
}

/** A peer's use of network and memory. Counters are totals since the peer started. */
export interface Footprint {
  /** `bytesSent`, broken down by kind of traffic. */
  readonly sentByKind: BytesByKind;
  /** Packet header bytes, which `bytesSent` excludes. Omitted in simulations and by older versions. */
  readonly headBytes?: number | undefined;
  /** The total size of the published frames, counting each frame once regardless of how many peers receive it. */
  readonly publishedBytes: number;
  /** The part of `publishedBytes` that encodes the values. */
  readonly publishedPayloadBytes: number;
  /** The current size of the update log, including its overhead. */
  readonly logBytes: number;
  /** The current number of connected peers. */
  readonly connections: number;
  /** The current number of incoming feeds. */
  readonly feeds: number;
  /** The memory use of the process. Only its first peer reports it. Null for the other peers and in simulations. */
  readonly memory: MemoryUse | null;
}

/** The scores of an evaluation. `loss` and `error` are omitted if the task does not have them. */
export interface ReportedScores {
  /** The accuracy in [0, 1], or null if the task has none. */
  readonly accuracy: number | null;
  readonly loss?: number | undefined;
  readonly error?: number | undefined;
}

/**
 * What holds a peer back: its `compute`, an `uplink` or budget that makes its updates sparse, a `downlink` on which those
 * of the others queue up, a `forwarder` that cannot pass on more, a `sidecar` that cannot keep up with the steps,
 * a `device` whose copies hold them up, or a `short run`.
 */
export const limits = ['compute', 'uplink', 'downlink', 'forwarder', 'sidecar', 'device', 'short run'] as const;
export type Limit = (typeof limits)[number];

/** A peer's progress, emitted about once per second. Counters are totals since the peer started. */
export interface Progress {
  readonly round: number;
  /** The number of samples that this peer has trained on. */
  readonly samples: number;
  /** This peer's estimate of the number of samples that all peers together have trained on. */
  readonly swarmSamples: number;
  readonly samplesPerSecond: number;
  /** The mean training loss of the last round. */
  readonly loss: number;
  /** The latest accuracy of the shared weights in [0, 1], or null before the first evaluation. */
  readonly accuracy: number | null;
  /** The latest accuracy of the local weights, or null if they have not been evaluated. */
  readonly latentAccuracy: number | null;
  /** The latest value of the target's metric. */
  readonly score?: number | null | undefined;
  readonly bytesSent: number;
  readonly bytesReceived: number;
  readonly updateAgeSeconds: Quantiles | null;
  /** The number of updates that this peer has published. */
  readonly published: number;
  /** The number of updates applied from each other peer. Null in large swarms. */
  readonly applied: Readonly<Record<PeerName, number>> | null;
  /** The number of contributing peers, including this one. */
  readonly members: number;
  /** The current lookahead, such as `2 x residual`. */
  readonly lookahead: string;
  /** The default exchange's measured gain, as a mean over the weight matrices. It falls if a large swarm overshoots. */
  readonly gain?: number | undefined;
  /** Null in events from older versions. */
  readonly footprint: Footprint | null;
  /**
   * For each other peer, the minimum of (local receive time - remote send time) over its status messages. This is the
   * clock offset plus the latency, so the values from both directions give the offset. Null in large swarms.
   */
  readonly clockLeadsMs: Readonly<Record<PeerName, number>> | null;
  /** How this peer is connected to each other member, or null if it is not. Omitted in large swarms. */
  readonly paths?: Readonly<Record<PeerName, Path | null>> | undefined;
  /** The limit of the latest round. Omitted with a pinned plan. */
  readonly limit?: Limit | undefined;
}

/** What a long transfer carries: a region of tensors, a snapshot, or the closing passes of an own loop. */
export const transferContents = ['start', 'constants', 'buffers', 'snapshot', 'residual'] as const;

export const finalModels = ['shared', 'differs', 'own', 'unknown'] as const;

/** A peer's final report. It becomes a row of the summary, and the runner compares it with the other peers' reports. */
export interface PeerReport extends ReportedScores {
  readonly rounds: number;
  readonly samples: number;
  readonly localSteps: number;
  /** The training loss of the last round. Omitted if the peer trained no rounds. */
  readonly trainingLoss?: number | undefined;
  readonly latentAccuracy: number | null;
  /** The path of the saved model file, or null if none was saved. */
  readonly file: string | null;
  /** The size of the model file. */
  readonly replicaBytes: number;
  /** Whether the file has the density or size that was asked for. Omitted for a dense model and for an own loop. */
  readonly isCompressed?: boolean | undefined;
  /** The size of the model in uncompressed float32. */
  readonly denseBytes: number;
  readonly computeSeconds: number;
  readonly codecSeconds: number;
  readonly evaluationSeconds: number;
  /** The total time for which training was paused to wait for the exchange. */
  readonly blockedSeconds: number;
  /** The longest single pause. */
  readonly longestBlockSeconds: number;
  readonly bytesSent: number;
  readonly bytesReceived: number;
  readonly updateAgeSeconds: Quantiles | null;
  readonly published: number;
  readonly applied: Readonly<Record<PeerName, number>>;
  /** The updates that this process has received, and how many of them were relayed. Omitted by older versions. */
  readonly deliveries?: { readonly received: number; readonly relayed: number } | undefined;
  /** The fingerprint of the shared sum, in hexadecimal. */
  readonly fingerprint: string;
  /** Whether the fingerprint matches the one derived from the applied updates. */
  readonly fingerprintHolds: boolean;
  /** The version vector: the highest sequence number applied from each origin. */
  readonly vector: Readonly<Record<string, number>>;
  /**
   * Whether this peer ended with the updates of every peer that had not exited, as far as it stayed in the run. Omitted
   * by older versions.
   */
  readonly complete?: boolean | undefined;
  /** Whether this peer ended without a majority of the swarm in reach, so that its model is not a shared result. */
  readonly cutOff?: boolean | undefined;
  /** The shards with data of their own that had no peer, or that are non-IID and had none at the end. Omitted if there are none. */
  readonly missingShards?: readonly number[] | undefined;
  /**
   * Only for an own loop: whether it ended with the `shared` model, with one that `differs` outside the shared sum, or
   * with its `own` replica because it left without finishing. That of a `torch.distributed` script is `unknown`.
   */
  readonly model?: (typeof finalModels)[number] | undefined;
  /** Only for an own loop that has finished: the fraction of its replica's change that the final model lacks. */
  readonly unpublished?: number | undefined;
  /** Only for an own loop that has left without finishing: why it did. */
  readonly departure?: string | undefined;
  /** The limit of most rounds. Omitted with a pinned plan. */
  readonly limit?: Limit | undefined;
  /** The number of frames and messages that were dropped as invalid. */
  readonly invalidMessages: number;
  /** Null in reports from older versions. */
  readonly footprint: Footprint | null;
}

/** The most values in a `logged` event, and the longest name of one. They bound the size of logs and metrics. */
export const MAX_LOGGED_NAMES = 64;
export const MAX_LOGGED_NAME_LENGTH = 128;

/** A run of a user's own training loop, which has no manifest. In its events, one sample is one optimizer step. */
export interface OwnLoopRun {
  readonly name: string;
  /** The number of peers that this peer expects. A late joiner may name more than the others. */
  readonly peers: number;
  readonly parameters: number;
  /** The step of the checkpoint that the script has loaded, if any. */
  readonly resumedAt?: number | undefined;
  /** How this peer compresses its replica, such as `sparsity 0.9, 4 bits`. */
  readonly replica?: string | undefined;
  /** A digest of the weights with which the script has called `join`. */
  readonly initialWeights?: string | undefined;
}

/** An event that a peer emits. With `--json`, each event is printed as one line of JSON. */
export type PeerEvent = { readonly atMs: number; readonly peer: PeerName } & (
  | {
      readonly type: 'listening';
      /** The digest of the run's manifest or settings, equal on all peers. Null in events from older versions. */
      readonly manifest: string | null;
      /** Present only if the peer serves a user's own training loop. */
      readonly run?: OwnLoopRun | undefined;
      /** Null if the peer has not been assigned a shard yet. */
      readonly shard: number | null;
      readonly addresses: readonly string[];
    }
  | {
      readonly type: 'ready';
      /** Null in events from older versions. */
      readonly shard: number | null;
      readonly backend: string;
      readonly parameters: number;
      readonly shardSamples: number;
      /** The samples of the shard's most frequent classes. Omitted if one data set is split evenly. */
      readonly classCounts?: Readonly<Record<string, number>> | undefined;
      /** Null in events from older versions. */
      readonly testSamples: number | null;
    }
  | {
      readonly type: 'member';
      readonly member: PeerName;
      readonly state: 'joined' | 'silent' | 'back' | 'left';
      /** `shard` and `address` are null until the member has reported them. */
      readonly shard: number | null;
      readonly address: string | null;
    }
  /** Emitted periodically while some planned peers have not joined. */
  | {
      readonly type: 'waiting';
      /** The number of peers that have joined, including this one. */
      readonly members: number;
      readonly planned: number;
      /** The shards for which no peer is ready. */
      readonly shards: readonly number[];
      readonly waitedSeconds: number;
      /** The timeout after which training starts with the peers that have joined. */
      readonly patienceSeconds: number;
      /** The reason why none of the join addresses has led to a peer, if none has. */
      readonly problem?: string | undefined;
    }
  /** The peer is about to take its first step. Older versions omit the counters, which are those of `Progress`. */
  | {
      readonly type: 'started';
      readonly members: number;
      readonly samples?: number | undefined;
      readonly swarmSamples?: number | undefined;
      readonly bytesSent?: number | undefined;
    }
  | { readonly type: 'progress'; readonly progress: Progress }
  | ({
      readonly type: 'evaluation';
      readonly swarmSamples: number;
      /** The accuracy of the local weights. Null if `whole` is false. */
      readonly latentAccuracy: number | null;
      /** True when the whole test set was used. */
      readonly whole: boolean;
      readonly tookSeconds: number;
      readonly bytesSent: number;
    } & ReportedScores)
  /** The finite values that a user's own training loop passed to `swarm.log`, after `step` local optimizer steps. */
  | {
      readonly type: 'logged';
      readonly step: number;
      readonly swarmSamples: number;
      readonly bytesSent: number;
      readonly values: Readonly<Record<string, number>>;
      /** Set on a peer that compresses. It is false while the weights may be dense, or only partly compressed. */
      readonly isCompressed?: boolean | undefined;
      /** How far the shards seem from IID, up to 1. Omitted if they seem IID. */
      readonly skew?: number | undefined;
      /** The total weight of the sites in a pooled evaluation. */
      readonly weight?: number | undefined;
    }
  /** The scores that an own loop has logged after `finish`, or the size of the file that it has saved then. */
  | { readonly type: 'result'; readonly values: Readonly<Record<string, number>>; readonly fileBytes: number | null }
  /** The peer resumed from a checkpoint. `samples` includes all of its earlier processes. */
  | { readonly type: 'restored'; readonly rounds: number; readonly samples: number; readonly tookSeconds: number }
  /** A checkpoint was written to disk. Creating it paused training for `heldSeconds`. */
  | { readonly type: 'checkpointed'; readonly rounds: number; readonly bytes: number; readonly heldSeconds: number }
  /** The peer is downloading a snapshot because it is too far behind to catch up from the update logs. */
  | { readonly type: 'transferring'; readonly source: PeerName; readonly bytes: number }
  /** The progress of a transfer that takes more than a few seconds. In its last event, `bytes` equals `totalBytes`. */
  | {
      readonly type: 'transfer';
      readonly direction: 'download' | 'upload';
      readonly content: (typeof transferContents)[number];
      /** The peer at the other end, or null for all peers. `shard` is also null if it is not known. */
      readonly member: PeerName | null;
      readonly shard: number | null;
      readonly bytes: number;
      readonly totalBytes: number;
      readonly secondsLeft: number;
    }
  /**
   * The peer replaced its shared sum with a snapshot, and replayed from its log the updates that the snapshot lacked.
   */
  | {
      readonly type: 'adopted';
      readonly source: PeerName;
      readonly bytes: number;
      readonly seconds: number;
      /** The number of this peer's updates that were merged or put back into the residual. */
      readonly putBack: number;
      /** The number of this peer's updates that are lost unless another peer still has them. */
      readonly lost: number;
      /** The number of other peers' updates that were dropped. Their publishers put them back into their residuals. */
      readonly othersGivenUp: number;
    }
  /** The peer now uploads each update once, to this member or relay. With null, it serves every receiver again. */
  | { readonly type: 'forwarding'; readonly forwarder: PeerName | null }
  /** The planner changed the local steps or the size of the updates. */
  | {
      readonly type: 'tuned';
      readonly localSteps: number;
      readonly partitions: number;
      readonly density: number;
      /** The size of an update, and whether the peer waits for the others after each round.  */
      readonly bitsPerParameter?: number | undefined;
      readonly waits?: boolean | undefined;
      /** Always `egress`. Stored event logs may also have `queue`. */
      readonly reason: 'egress' | 'queue';
      /** The allowed and the recently measured outgoing rate, over all protocols. */
      readonly allowedBytesPerSecond: number;
      readonly sentBytesPerSecond: number;
      /** The mean age of updates when they are applied, including their time in the residual. */
      readonly ageSeconds: number;
      /** The mean fraction of a partition's residual, by L1 norm, that an update leaves unpublished.  Not for own loops. */
      readonly residueShare?: number | undefined;
    }
  /** The dense weights meet the target, so the peers now compress their replicas. */
  | { readonly type: 'compressing'; readonly swarmSamples: number }
  /** A majority of the peers' final models meet the target, or all if they are compressed. `atMs` is the time at which this peer stopped training. */
  | { readonly type: 'converged'; readonly swarmSamples: number; readonly bytesSent: number }
  | { readonly type: 'finishing'; readonly reason: 'target' | 'samples' | 'seconds' | 'asked' | 'done' }
  | { readonly type: 'warning'; readonly code: string; readonly message: string }
  | { readonly type: 'finished'; readonly report: PeerReport }
);
