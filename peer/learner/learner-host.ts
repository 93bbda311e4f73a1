import type { Scores } from '../../src/metrics.ts';
import type {
  ArrivedFrame,
  LearnerInfo,
  PublishedUpdate,
  ReplicaHost,
  RoundConditions,
  SumCheck,
  TrainedRound,
} from '../replica/replica-host.ts';
import type { EvaluationScope, LearnerScores } from './learner.ts';

export interface RoundInput extends RoundConditions {
  readonly arrived: readonly ArrivedFrame[];
  /** See `LocalRound`. */
  readonly compressionProgress?: number;
}

/** A learner publishes the steps of a round in the same call, so that its thread is asked only once. */
export type RoundOutput = Omit<TrainedRound, 'published'> & PublishedUpdate;

/** The result of evaluating the shared weights in the form in which they would be saved. */
export interface ReplicaScores extends Scores {
  /** The accuracy of the local weights. Null except in the final evaluation of a task that has an accuracy. */
  readonly latentAccuracy: number | null;
  /** The size that the model file would have, or null if the target does not limit it. */
  readonly replicaBytes: number | null;
  /** See `LearnerScores`. */
  readonly isCompressed?: boolean | undefined;
  /** Whether the whole test set was used. */
  readonly whole: boolean;
  readonly tookMs: number;
  /** Whether the fingerprint of the shared sum matches the updates that were applied to it. */
  readonly fingerprintHolds: boolean;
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
export interface SumState extends SumCheck {
  readonly values: Int32Array;
}

/** Evaluates and saves the shared weights of a learner's peer. */
export interface ModelHost {
  /** Evaluates the shared weights, after bringing pruning masks and codebooks up to date for `swarmSamples`. */
  evaluate(scope: EvaluationScope, swarmSamples: number): Promise<ReplicaScores>;
  sumState(): Promise<SumState>;
  /** Saves the model file. */
  saveModel(): Promise<SavedModel>;
  /** Restores the best evaluated weights if the current ones are worse. Call it after a failure, just before saving. */
  rollBack(): Promise<void>;
  stop(): Promise<void>;
}

/** Hosts the replica of a pinned plan or a baseline beside its learner. With the built-in trainer, both run in a worker thread. */
export interface LearnerHost extends ReplicaHost, ModelHost {
  /** Applies the received updates, trains, and encodes one update. */
  round(input: RoundInput): Promise<RoundOutput>;
}

export const UNDESCRIBED_LEARNER: LearnerInfo = {
  backend: 'custom',
  shardSamples: 0,
  testSamples: 0,
  dataDigest: null,
};

/** Fills in the optional fields of a learner's scores. */
export function withDefaultScores(
  scores: LearnerScores,
  scope: EvaluationScope,
): Omit<ReplicaScores, 'tookMs' | 'fingerprintHolds'> {
  return { latentAccuracy: null, replicaBytes: null, whole: scope !== 'subset', ...scores };
}
