import type { Delta } from '../../src/sum/delta.ts';
import type { Random } from '../../src/support/random.ts';
import type { Scores } from '../../src/tasks/metrics.ts';
import type { LocalWeights } from './local-weights.ts';
import type { EvaluationScope, LearnerInfo } from './replica-host.ts';
import type { HostEntries, ResidualEntries } from './residual-entries.ts';

/**
 * The training side of a peer: model, data and optimizer. The swarm calls it between exchanges and sees only the steps that
 * it applies to its `LocalWeights`. Only `train` and `evaluate` are required.
 */
export interface Learner {
  /** Takes `round.steps` optimizer steps and returns their mean loss. */
  train(round: LocalRound): Promise<number> | number;
  /** Scores the shared weights. */
  evaluate(scope: EvaluationScope, swarmSamples: number): Promise<LearnerScores> | LearnerScores;
  /** Serializes the trained model. */
  save?(): Promise<Uint8Array>;
  /** Reported in the `ready` event. */
  readonly info?: LearnerInfo;

  /** Optimizer state to include in checkpoints. The arrays are overwritten in place on resume. */
  readonly state?: readonly Float32Array[];
  /** Called on resume with the number of samples that this peer has already trained on. */
  skipSamples?(count: number): void;
  /** Clears the optimizer state, because the steps that it belongs to were discarded. */
  reset?(): void;

  /** Total variation distance between this shard's labels and the whole training set's. It affects the lookahead. */
  readonly labelSkew?: number;
  /** Marks pruned weights with 0, so that top-k selection skips them. */
  mask?(): Uint8Array | null;
  /** Called after an update has moved from the residual to the shared sum. */
  published?(delta: Delta, isSparse: boolean): Promise<void>;
  /** Lets the swarm test updates before it trusts them. `exchange.untrusted` requires it. */
  readonly probe?: LossProbe;
  /** Present if the residual lives on an accelerator during training. */
  readonly device?: DeviceResidual | undefined;
}

export type CreateLearner = (weights: LocalWeights, shard: number) => Learner;

export interface LocalRound {
  readonly steps: number;
  /** Multiply the learning rate by this. It is 1/n if n peers average their steps. */
  readonly contribution: number;
  /** Samples that all peers together have trained on. Schedules should follow this, so that late joiners agree. */
  readonly swarmSamples: number;
}

export interface LearnerScores extends Scores {
  /** Whether the whole test set was used. Defaults to true unless the scope asks for a subset. */
  readonly whole?: boolean;
  /** Accuracy of the local weights, which include the lookahead. */
  readonly latentAccuracy?: number | null;
  /** Size of the model file, if the target limits it. */
  readonly replicaBytes?: number | null;
}

/** Returns the loss of each of a fixed set of minibatches at the given weights. */
export type BatchLosses = (weights: Float32Array) => Promise<number[]>;

/** Each call draws fresh minibatches, independently of the training order. */
export interface LossProbe {
  /** A few minibatches of held-out samples. */
  validation(): BatchLosses;
  /** A few minibatches of this peer's shard. */
  shard(): BatchLosses;
  /** Many small minibatches of this peer's shard, enough for a significance test. */
  trials(): BatchLosses;
}

export interface DeviceResidual {
  /** Top-k selection on the device. `fallback` selects on the host where the device cannot. */
  entries(fallback: HostEntries, random: Random): ResidualEntries;
  /** Copies the residual and the optimizer state back to host memory. */
  settle(): Promise<void>;
  /** Throws if the host's copies are stale. */
  requireSettled(): void;
  /** Copies them from host memory to the device. */
  upload(): Promise<void>;
}
