import { isDeepStrictEqual } from 'node:util';
import type { LowRankFactors } from '../../protocols/variates/messages.ts';
import { peerRandom } from '../../src/config/swarm-config.ts';
import type { Delta, Range } from '../../src/sum/delta.ts';
import { areFinite } from '../../src/sum/fixed-point.ts';
import { type TensorLayout, tensorIndexAt, tensorSlices } from '../../src/sum/tensor-layout.ts';
import { runAtOnce } from '../../src/support/sliced-task.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { LearnerInfo } from '../accumulator/accumulator-client.ts';
import type { BatchLosses, LossProbe } from '../accumulator/guards/loss-probe.ts';
import type { StepScaling } from '../accumulator/step-scaling.ts';
import type { SyncedTensor } from '../accumulator/synced-tensor.ts';
import { readFloats } from '../checkpoint/checkpoint.ts';
import type { DataReport, Deal } from '../data/lanes.ts';
import type { SiteShare } from '../membership/site-weights.ts';
import { normalizedScaleOf } from '../sync/learning-rate-scale.ts';
import type { ReplicaSize } from '../sync/replica-schedule.ts';
import { GradientCorrector } from '../sync/variates/gradient-corrector.ts';
import { HostWeightStore } from './host-weight-store.ts';
import type { EvaluationScope, Learner, LearnerScores, LearnerSetup, LocalRound } from './learner.ts';
import { LocalWeights, type SharedCopy } from './local-weights.ts';
import { matrixLayoutOf } from './matrix-layout.ts';
import type { RowSample, WeightChanges, WeightStore } from './weight-store.ts';

/** The number of rows of Muon's momentum that stand for a matrix. */
const MOMENTUM_ROWS = 64;

const UNDESCRIBED_LEARNER: LearnerInfo = { backend: 'custom', shardSamples: 0, testSamples: 0, dataDigest: null };

/** The built-in trainer draws its samples from the lanes that the peer is dealt, instead of defining `coverShards`. */
export interface DealtLearner extends Learner {
  readonly sharedData?: { follow(deal: Deal): void; report(): DataReport } | undefined;
}

/** What a peer needs to know about its learner. */
export interface LearnerTraits {
  readonly info: LearnerInfo;
  readonly hasLossProbe: boolean;
  readonly hasOnPublished: boolean;
  readonly coversShards: boolean;
  readonly labelSkew: number;
  readonly replicaSize: ReplicaSize | null;
  /** See `Learner`. Null stands for every call. */
  readonly sharedRefreshes: number | null;
}

export interface StepsRequest
  extends Pick<LocalRound, 'steps' | 'swarmSamples' | 'compressionProgress' | 'phase'>,
    WeightChanges {
  /** The factor on the learning rate, or the peer's share of the swarm, from which the default exchange derives it. */
  readonly scale: number | SiteShare;
  /** See `Learner.coverShards`. */
  readonly missingShards?: readonly number[];
  readonly deal?: Deal;
  /** A copy of the shared sum, if the learner needs a fresh one. */
  readonly shared: SharedCopy | null;
  /** The correction of the gradients, if it has changed. */
  readonly correction: LowRankFactors | null;
  /** The range to read after the steps, if they end a round. */
  readonly synced: Range | null;
  /** Memory that may receive the weights of that range. */
  readonly into?: Float32Array;
  /** See `Learner.maskMomentum`. It is called before the steps. */
  readonly masked?: Delta | undefined;
}

export interface StepsResult {
  readonly loss: number;
  /** The mean size of a step. See `relativeStep`. */
  readonly stepSize: number;
  readonly tookMs: number;
  readonly upload: Upload | null;
  readonly data?: DataReport | undefined;
}

/** A range of the learner's weights, with what the rule needs to know about it. */
export interface Upload {
  readonly values: Float32Array;
  readonly scaling: StepScaling;
  /** See `Learner.pruningMask`. */
  readonly mask: Uint8Array | null;
  /** Rows of Muon's momentum, by the index of their tensor. */
  readonly momentum: ReadonlyMap<number, Float32Array>;
}

/** The result of evaluating the shared weights in the form in which they would be saved. */
export interface ReplicaScores extends LearnerScores {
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

/** The learner's part of a checkpoint. */
interface SavedLearner {
  readonly optimizer: Uint8Array;
  readonly drawn: number;
  /** See `Learner.methodStates`. */
  readonly methods?: Uint8Array;
}

interface EvaluationRequest {
  readonly shared: SharedCopy;
  readonly scope: EvaluationScope;
  readonly swarmSamples: number;
}

export interface LossRequest {
  readonly kind: keyof LossProbe;
  /** Whether to draw new minibatches. Otherwise the previous ones of this kind are used again. */
  readonly draws: boolean;
  readonly weights: Float32Array;
}

/**
 * The learner's side of every strategy. It holds the weights and the optimizer state, and decides nothing. It may run
 * in another thread, so each method takes one argument of plain data.
 */
export class LearnerRunner {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #layout: TensorLayout<SyncedTensor>;
  readonly #batchSize: number;
  readonly #variates: GradientCorrector;
  readonly #learner: DealtLearner;
  readonly #store: WeightStore;
  readonly #batches = new Map<keyof LossProbe, BatchLosses>();
  /** The latest copy of the shared sum that the peer has sent. */
  #shared: SharedCopy;
  #drawn = 0;
  #missingShards: readonly number[] = [];

  constructor(
    { config, start, createLearner, hasWeightStore }: LearnerSetup,
    clock: Pick<Clock, 'nowMs'>,
    shard: number,
  ) {
    this.#clock = clock;
    this.#layout = matrixLayoutOf(config.layout);
    this.#batchSize = config.batchSize;
    this.#shared = { sum: start, offset: null };
    this.#variates = new GradientCorrector(this.#layout, peerRandom(config.seed, shard).fork('variates'));
    const weights = new LocalWeights(config, this.#variates, () => this.#shared);
    if (!hasWeightStore?.(shard)) weights.readShared(weights.values);
    this.#learner = createLearner(weights, shard);
    this.#store = this.#learner.weightStore ?? new HostWeightStore(weights.values, this.#learner);
  }

  /** Restores the learner's part of a checkpoint, if there is one. Throws MESSAGE_INVALID. */
  async start(saved: SavedLearner | null): Promise<LearnerTraits> {
    const {
      info = UNDESCRIBED_LEARNER,
      lossProbe,
      labelSkew = 0,
      sharedRefreshes = null,
      replicaSize = null,
    } = this.#learner;
    if (saved !== null) {
      await this.#store.restoreState((vectors) => runAtOnce(readFloats('optimizer', saved.optimizer, vectors)));
      if (saved.methods?.length) this.#learner.methodStates?.restore(saved.methods);
      this.#drawn = saved.drawn;
      this.#learner.skipSamples?.(saved.drawn);
    }
    const hasOnPublished = this.#learner.onPublished !== undefined;
    const coversShards = (this.#learner.sharedData ?? this.#learner.coverShards) !== undefined;
    return {
      info,
      hasLossProbe: lossProbe !== undefined,
      hasOnPublished,
      coversShards,
      labelSkew,
      sharedRefreshes,
      replicaSize,
    };
  }

  async train(request: StepsRequest): Promise<StepsResult> {
    const { replaced, added, scale, shared, correction, synced, into, masked, ...rest } = request;
    const { missingShards = [], deal, ...round } = rest;
    const learner = this.#learner;
    const startMs = this.#clock.nowMs();
    await this.#store.change({ replaced, added });
    this.#shared = shared ?? this.#shared;
    if (correction !== null) {
      this.#variates.setCorrection(correction);
      await this.#store.setCorrection?.(this.#variates.correction);
    }
    if (!isDeepStrictEqual(missingShards, this.#missingShards)) learner.coverShards?.(missingShards);
    this.#missingShards = missingShards;
    if (deal !== undefined) learner.sharedData?.follow(deal);
    if (masked !== undefined) learner.maskMomentum?.(masked);
    const loss = await learner.train({ ...round, ...learningRateScalesOf(learner.stepScaling ?? 'linear', scale) });
    this.#drawn += round.steps * this.#batchSize;
    const { stepSize, upload } = await this.#read(synced, into);
    const tookMs = this.#clock.nowMs() - startMs;
    return { loss, stepSize: stepSize / Math.sqrt(round.steps), upload, tookMs, data: learner.sharedData?.report() };
  }

  /** Applies the changes, and returns all weights. */
  async readAll(changes: WeightChanges): Promise<Upload> {
    await this.#store.change(changes);
    return (await this.#read({ low: 0, high: this.#layout.size })).upload!;
  }

  /** See `GradientCorrector.factorize`. */
  async factorize(ranks: readonly number[]): Promise<LowRankFactors> {
    return this.#variates.factorize(ranks, await this.#store.readMeanGradient?.());
  }

  /** Tells the learner about an update of a pinned plan. */
  async published(update: { delta: Delta; isSparse: boolean }): Promise<void> {
    await this.#learner.onPublished?.(update.delta, update.isSparse);
  }

  /** Clears the optimizer state and the mean gradient, after steps have been discarded. */
  reset(): void {
    this.#learner.resetOptimizer?.();
    this.#variates.reset();
  }

  keepDense(): void {
    this.#learner.keepDense?.();
  }

  losses({ kind, draws, weights }: LossRequest): Promise<number[]> {
    if (draws) this.#batches.set(kind, this.#learner.lossProbe![kind]());
    return this.#batches.get(kind)!(weights);
  }

  async evaluate({ shared, scope, swarmSamples }: EvaluationRequest): Promise<Omit<ReplicaScores, 'fingerprintHolds'>> {
    const startMs = this.#clock.nowMs();
    this.#shared = shared;
    const scores = await this.#learner.evaluate(scope, swarmSamples);
    return {
      latentAccuracy: null,
      replicaBytes: null,
      whole: scope !== 'subset',
      ...scores,
      tookMs: this.#clock.nowMs() - startMs,
    };
  }

  /** Returns the model file for this shared sum, or an empty array if the learner has no `save` method. */
  async save(shared: SharedCopy): Promise<Uint8Array> {
    this.#shared = shared;
    return (await this.#learner.save?.()) ?? new Uint8Array();
  }

  /** Returns a copy of what a checkpoint stores about the learner. */
  async state(): Promise<{
    readonly optimizer: readonly Float32Array[];
    readonly drawn: number;
    readonly methods: Uint8Array;
  }> {
    const rest = { drawn: this.#drawn, methods: this.#learner.methodStates?.save() ?? new Uint8Array() };
    const optimizer = await this.#store.readState();
    if (optimizer.every(areFinite)) return { optimizer, ...rest };
    // An unreadable checkpoint must never replace a good one.
    this.reset();
    return { optimizer: await this.#store.readState(), ...rest };
  }

  async #read(range: Range | null, into?: Float32Array): Promise<Pick<StepsResult, 'stepSize' | 'upload'>> {
    const rows = range === null || this.#learner.orthogonalizedMomentum === undefined ? [] : this.#matricesIn(range);
    const { values, stepSize, ...stored } = await this.#store.read(range, rows, into);
    if (range === null) return { stepSize, upload: null };
    const mask = this.#learner.pruningMask?.()?.slice(range.low, range.high) ?? null;
    const momentum = new Map(rows.map(({ low }, k) => [tensorIndexAt(this.#layout, low), stored.momentum[k]!]));
    return { stepSize, upload: { values, scaling: this.#learner.stepScaling ?? 'linear', mask, momentum } };
  }

  #matricesIn(range: Range): RowSample[] {
    return [...tensorSlices(this.#layout, range)].flatMap(({ tensor: { outputAxis, offset, shape }, low, high }) => {
      if (outputAxis === undefined) return [];
      const [rows, columns] = shape as [number, number];
      // A part of a matrix has no more directions than rows.
      const count = Math.min(MOMENTUM_ROWS, Math.ceil((high - low) / columns));
      const stride = Math.floor(rows / count);
      return { low: offset, high: offset + columns * stride * count, columns, stride };
    });
  }
}

/** A scenario's learning rate is meant for the combined batch of all peers. See README.md. */
function learningRateScalesOf(
  scaling: StepScaling,
  scale: StepsRequest['scale'],
): Pick<LocalRound, 'learningRateScale' | 'minLearningRateScale'> {
  if (typeof scale === 'number') return { learningRateScale: scale };
  const { weight, peers } = scale;
  return scaling === 'adaptive'
    ? { learningRateScale: weight * normalizedScaleOf(peers) }
    : { learningRateScale: weight, minLearningRateScale: 1 / peers };
}
