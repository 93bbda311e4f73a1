import type { Scores } from '../../src/config/metrics.ts';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import type { Delta } from '../../src/sum/delta.ts';
import type { Warning } from '../../src/support/warnings.ts';
import type { LearnerInfo } from '../accumulator/accumulator-client.ts';
import type { LossProbe } from '../accumulator/guards/loss-probe.ts';
import type { StepScaling } from '../accumulator/step-scaling.ts';
import type { ReplicaPhase, ReplicaSize } from '../sync/replica-schedule.ts';
import type { LocalWeights } from './local-weights.ts';
import type { WeightStore } from './weight-store.ts';

/**
 * The training side of a peer: its model, data and optimizer. Implement this interface to train a model of your own.
 *
 * In each round, the peer applies the updates that it has received, calls `train`, and publishes part of the result.
 * The peer sees only the optimizer steps that the learner passes to `LocalWeights.applyStep`. Only `train` and
 * `evaluate` are required.
 */
export interface Learner {
  /** Takes `round.steps` optimizer steps and returns their mean training loss. */
  train(round: LocalRound): Promise<number> | number;
  /**
   * Evaluates the shared weights (`LocalWeights.readShared`) on held-out data.
   *
   * @param swarmSamples The number of samples that all peers together have trained on.
   */
  evaluate(scope: EvaluationScope, swarmSamples: number): Promise<LearnerScores> | LearnerScores;
  /** Returns the contents of the model file that the peer saves when it stops. */
  save?(): Promise<Uint8Array>;
  /** Describes the backend and the data for the `ready` event. */
  readonly info?: LearnerInfo;

  /** `adaptive` if the length of a step does not depend on the gradient's, as with Adam. Defaults to `linear`. */
  readonly stepScaling?: StepScaling;
  /** The optimizer's buffers, such as momentum. Checkpoints save them, and resuming overwrites them in place. */
  readonly optimizerState?: readonly Float32Array[];
  /** Any other state that checkpoints save, such as a pruner's scores. */
  readonly methodStates?: { save(): Uint8Array; restore(bytes: Uint8Array): void } | undefined;
  /** With Muon, the momentum of all weights. Orthogonalized steps have no dominant directions, so it supplies them. */
  readonly orthogonalizedMomentum?: Float32Array | undefined;
  /**
   * How many times per run `train` needs fresh weights from `readShared`, at equal intervals of samples. By default they
   * are fresh in every call, which takes a copy of the model.
   */
  readonly sharedRefreshes?: number;
  /** Set this if the learner compresses its model. It then has to follow `LocalRound.phase`. */
  readonly replicaSize?: ReplicaSize | undefined;
  /**
   * Called before the `final` evaluation if the peer has joined too late to train with its compression, and the others
   * have trained with another. The learner should then score and save the dense weights.
   */
  keepDense?(): void;
  /** Called on resume to skip the `count` samples that this peer has already trained on. */
  skipSamples?(count: number): void;
  /**
   * Define this if every peer has all the data. The learner should then also train on its part of the `missing` shards,
   * whose peers have not started or are gone. It is called whenever they change. Without it, the report lists them as `missingShards`.
   */
  readonly coverShards?: ((missing: readonly number[]) => void) | undefined;
  /** Clears the optimizer state. Called after the peer discards unpublished steps, for example if they diverged. */
  resetOptimizer?(): void;

  /**
   * The total variation distance, in [0, 1], between the label distributions of this peer's shard and of the whole
   * training set. A pinned plan chooses its lookahead by it. Defaults to 0.
   */
  readonly labelSkew?: number;
  /** Returns a mask with 0 for each pruned weight, or null if none is pruned. Top-k selection skips pruned weights. */
  pruningMask?(): Uint8Array | null;
  /**
   * Called after this peer publishes an update of a pinned plan.
   *
   * @param delta The values that moved from the residual to the shared sum.
   * @param isSparse Whether the update is a top-k update with a density of at most 0.5.
   */
  onPublished?(delta: Delta, isSparse: boolean): Promise<void>;
  /** Clears the momentum of the entries in a sparse update of a pinned plan, so that they are not pushed twice. */
  maskMomentum?(delta: Delta): void;
  /** Measures losses so that the peer can detect harmful updates. Required if `exchange.untrusted` is set. */
  readonly lossProbe?: LossProbe;
  /** Set this if the learner keeps its weights on a device under the default exchange, instead of in `LocalWeights`. */
  readonly weightStore?: WeightStore | undefined;
}

/** Creates the learner of one peer. `shard` is the index of the data shard that the peer trains on. */
export type CreateLearner = (weights: LocalWeights, shard: number) => Learner;

/** Everything that the peers of a learner's run have in common. */
export interface LearnerSetup {
  readonly config: SwarmConfig;
  /** The initial weights in fixed point. Not modified. */
  readonly start: Int32Array;
  readonly createLearner: CreateLearner;
  /** Whether the learner of a shard will have a `weightStore`. Its weights then take no host memory. */
  readonly hasWeightStore?: (shard: number) => boolean;
}

/** The parameters of one call to `Learner.train`. */
export interface LocalRound {
  /** The number of optimizer steps to take. */
  readonly steps: number;
  /** The factor to multiply the learning rate by. It depends on the number of peers, and on how their steps are combined. */
  readonly learningRateScale: number;
  /**
   * Set for `linear` steps under the default exchange. If one peer's batch is too noisy for the learning
   * rate, the learner may lower the factor down to this one, at which the sum of all steps is their mean.
   */
  readonly minLearningRateScale?: number;
  /** Set under the default exchange. */
  readonly phase?: ReplicaPhase;
  /** The completed fraction of the compression schedule. It runs ahead once the dense weights have reached the target. */
  readonly compressionProgress?: number | undefined;
  /**
   * The number of samples that all peers together have trained on. Base learning rate schedules on this number, so that
   * a peer that joins late uses the same learning rate as the others.
   */
  readonly swarmSamples: number;
}

/**
 * What an evaluation covers.
 *
 * - `subset`: a fixed subset of the test set, evaluated periodically during training.
 * - `whole`: the whole test set, to confirm the target. It may stop early once the target is ruled out.
 * - `final`: the whole test set after training. It also evaluates the local weights, which doubles the cost.
 */
export type EvaluationScope = 'subset' | 'whole' | 'final';

/** The result of `Learner.evaluate`. */
export interface LearnerScores extends Scores {
  /** Whether the whole test set was used. Defaults to false for the `subset` scope, and to true otherwise. */
  readonly whole?: boolean;
  /**
   * The loss on fixed training samples, in a `subset` evaluation. A peer that fails saves the weights with the lowest one.
   * Defaults to `loss`.
   */
  readonly referenceLoss?: number;
  /** The accuracy of the local weights, which include the lookahead. */
  readonly latentAccuracy?: number | null;
  /** The size of the model file in bytes. Required only if `target.replicaBytes` is set. */
  readonly replicaBytes?: number | null;
  /** False if the model is not as compressed yet as its file has to be. It then does not count for the target. */
  readonly isCompressed?: boolean | undefined;
  /** Problems that have come to light during training. The peer reports those of a `final` evaluation. */
  readonly warnings?: readonly Warning[];
}
