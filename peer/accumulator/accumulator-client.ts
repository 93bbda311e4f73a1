import type { Checkpoint } from '../checkpoint/checkpoint.ts';
import type { ClientState } from './vectors/accumulator-snapshots.ts';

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
  /** A hash of training data that only this peer has. A peer refuses a checkpoint if either hash has changed. */
  readonly privateDigest?: string | undefined;
  /** Problems found while loading the data and the backend. */
  readonly warnings?: readonly { readonly code: string; readonly message: string }[];
}

/** What the training side contributes when its accumulator starts, and to each checkpoint. */
export interface AccumulatorClient {
  /** Loads everything that does not depend on the shard, so that a missing file is reported before the peer joins. */
  prepare?(): Promise<void>;
  /** Restores whatever the checkpoint holds besides the accumulator. Throws DATA_MISSING, DATA_CORRUPT or BACKEND_UNAVAILABLE. */
  start(checkpoint: Checkpoint | null): Promise<LearnerInfo>;
  /** Returns the optimizer state. Training then pauses while the checkpoint is encoded, so that the residual matches it. */
  state?(): Promise<ClientState>;
}
