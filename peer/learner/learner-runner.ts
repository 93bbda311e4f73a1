import type { Factors } from '../../protocols/variates/messages.ts';
import type { Range } from '../../src/sum/delta.ts';
import { areFinite } from '../../src/sum/fixed-point.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { tensorIndexAt, tensorSlices } from '../../src/sum/tensor-layout.ts';
import type { Clock } from '../../src/support/clock.ts';
import { runAtOnce } from '../../src/support/sliced-task.ts';
import { peerRandom } from '../../src/swarm-config.ts';
import { readFloats } from '../checkpoint/checkpoint.ts';
import type { SiteShare } from '../membership/site-weights.ts';
import type { BatchLosses, LossProbe } from '../replica/guards/loss-probe.ts';
import type { LearnerInfo } from '../replica/replica-host.ts';
import type { StepScaling } from '../replica/step-scaling.ts';
import type { ReplicaPhase, ReplicaSize } from '../sync/replica-schedule.ts';
import { LINEAR_PEERS } from '../sync/rule/factors.ts';
import type { SyncedTensor } from '../sync/synced-tensor.ts';
import { GradientCorrector } from '../sync/variates/gradient-corrector.ts';
import { HostWeightStore } from './host-weight-store.ts';
import { type EvaluationScope, type Learner, type LocalRound, trainRound } from './learner.ts';
import type { ReplicaScores } from './learner-host.ts';
import { UNDESCRIBED_LEARNER, withDefaultScores } from './learner-host.ts';
import type { LearnerSetup } from './learner-setup.ts';
import { LocalWeights } from './local-weights.ts';
import { LookaheadBuffer } from './lookahead-buffer.ts';
import { matrixLayoutOf } from './matrix-layout.ts';
import type { SharedCopy } from './streamed/own-weights.ts';
import { OwnWeights } from './streamed/own-weights.ts';
import type { RowSample, WeightChanges, WeightStore } from './weight-store.ts';

/** The number of rows of Muon's momentum that stand for a matrix. */
const MOMENTUM_ROWS = 64;

/** What a peer needs to know about its learner. */
export interface LearnerTraits {
  readonly info: LearnerInfo;
  readonly hasLossProbe: boolean;
  readonly replicaSize: ReplicaSize | null;
  /** See `Learner`. Null stands for every call. */
  readonly sharedRefreshes: number | null;
}

export interface StepsRequest
  extends Pick<LocalRound, 'steps' | 'swarmSamples' | 'compressionProgress'>,
    WeightChanges {
  readonly site: SiteShare;
  readonly phase: ReplicaPhase;
  /** A copy of the shared sum, if the learner needs a fresh one. */
  readonly shared: SharedCopy | null;
  /** The correction of the gradients, if it has changed. */
  readonly correction: Factors | null;
  /** The range to read after the steps, if they end a round. */
  readonly synced: Range | null;
}

export interface StepsResult {
  readonly loss: number;
  /** The mean size of a step. See `relativeStep`. */
  readonly stepSize: number;
  readonly tookMs: number;
  readonly upload: Upload | null;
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

export interface LossRequest {
  readonly kind: keyof LossProbe;
  /** Whether to draw new minibatches. Otherwise the previous ones of this kind are used again. */
  readonly draws: boolean;
  readonly weights: Float32Array;
}

/**
 * The learner's side of the default exchange. It holds the weights and the optimizer state, and decides nothing. It may run
 * in another thread, so each method takes one argument of plain data.
 */
export class LearnerRunner {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #layout: TensorLayout<SyncedTensor>;
  readonly #batchSize: number;
  readonly #weights: OwnWeights;
  readonly #variates: GradientCorrector;
  readonly #learner: Learner;
  readonly #store: WeightStore;
  readonly #batches = new Map<keyof LossProbe, BatchLosses>();
  #drawn = 0;

  constructor(
    { config, start, createLearner, hasWeightStore }: LearnerSetup,
    clock: Pick<Clock, 'nowMs'>,
    shard: number,
  ) {
    const weights = new OwnWeights(start, config);
    if (!hasWeightStore?.(shard)) weights.readShared(weights.values);
    this.#clock = clock;
    this.#layout = matrixLayoutOf(config.layout);
    this.#batchSize = config.batchSize;
    this.#weights = weights;
    this.#variates = new GradientCorrector(this.#layout, peerRandom(config.seed, shard).fork('variates'));
    this.#learner = createLearner(
      new LocalWeights(config.layout, weights, new LookaheadBuffer(1, weights), this.#variates),
      shard,
    );
    this.#store = this.#learner.weightStore ?? new HostWeightStore(weights.values, this.#learner);
  }

  /** Restores the learner's part of a checkpoint, if there is one. Throws MESSAGE_INVALID. */
  async start(saved: { readonly optimizer: Uint8Array; readonly drawn: number } | null): Promise<LearnerTraits> {
    const { info = UNDESCRIBED_LEARNER, lossProbe, sharedRefreshes = null, replicaSize = null } = this.#learner;
    if (saved !== null) {
      await this.#store.restoreState((vectors) => runAtOnce(readFloats('optimizer', saved.optimizer, vectors)));
      this.#drawn = saved.drawn;
      this.#learner.skipSamples?.(saved.drawn);
    }
    return { info, hasLossProbe: lossProbe !== undefined, sharedRefreshes, replicaSize };
  }

  async train({
    steps,
    swarmSamples,
    compressionProgress,
    site,
    phase,
    shared,
    correction,
    synced,
    ...changes
  }: StepsRequest): Promise<StepsResult> {
    const learner = this.#learner;
    const weights = this.#weights;
    const startMs = this.#clock.nowMs();
    await this.#store.change(changes);
    if (shared !== null) weights.shared = shared;
    if (correction !== null) {
      this.#variates.setCorrection(correction);
      await this.#store.setCorrection?.(this.#variates.correction);
    }
    const loss = await trainRound(learner, {
      steps,
      swarmSamples,
      compressionProgress,
      phase,
      ...learningRateScalesOf(learner.stepScaling ?? 'linear', site),
    });
    this.#drawn += steps * this.#batchSize;
    const { stepSize, upload } = await this.#read(synced);
    return { loss, stepSize: stepSize / Math.sqrt(steps), upload, tookMs: this.#clock.nowMs() - startMs };
  }

  /** Applies the changes, and returns all weights. */
  async readAll(changes: WeightChanges): Promise<Upload> {
    await this.#store.change(changes);
    return (await this.#read({ low: 0, high: this.#layout.size })).upload!;
  }

  /** See `GradientCorrector.factorize`. */
  async factorize(ranks: readonly number[]): Promise<Factors> {
    return this.#variates.factorize(ranks, await this.#store.readMeanGradient?.());
  }

  /** Clears the optimizer state and the mean gradient, after steps have been discarded. */
  reset(): void {
    this.#learner.resetOptimizer?.();
    this.#variates.reset();
  }

  losses({ kind, draws, weights }: LossRequest): Promise<number[]> {
    if (draws) this.#batches.set(kind, this.#learner.lossProbe![kind]());
    return this.#batches.get(kind)!(weights);
  }

  async evaluate({
    shared,
    scope,
    swarmSamples,
  }: {
    shared: SharedCopy;
    scope: EvaluationScope;
    swarmSamples: number;
  }): Promise<Omit<ReplicaScores, 'fingerprintHolds'>> {
    const startMs = this.#clock.nowMs();
    this.#weights.shared = shared;
    const scores = await this.#learner.evaluate(scope, swarmSamples);
    return { ...withDefaultScores(scores, scope), tookMs: this.#clock.nowMs() - startMs };
  }

  /** Returns the model file for this shared sum, or an empty array if the learner has no `save` method. */
  async save(shared: SharedCopy): Promise<Uint8Array> {
    this.#weights.shared = shared;
    return (await this.#learner.save?.()) ?? new Uint8Array();
  }

  /** Returns a copy of what a checkpoint stores about the learner. */
  async state(): Promise<{ readonly optimizer: readonly Float32Array[]; readonly drawn: number }> {
    const optimizer = await this.#store.readState();
    if (optimizer.every(areFinite)) return { optimizer, drawn: this.#drawn };
    // An unreadable checkpoint must never replace a good one.
    this.reset();
    return { optimizer: await this.#store.readState(), drawn: this.#drawn };
  }

  async #read(range: Range | null): Promise<Pick<StepsResult, 'stepSize' | 'upload'>> {
    const rows = range === null || this.#learner.orthogonalizedMomentum === undefined ? [] : this.#matricesIn(range);
    const { values, stepSize, ...stored } = await this.#store.read(range, rows);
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

/**
 * A scenario's learning rate is that of one optimizer on the batches of all peers. A normalized step on one peer's batch is
 * more noise and less signal than that, so it has to be longer. See ../README.md.
 */
function learningRateScalesOf(
  scaling: StepScaling,
  { weight, peers }: SiteShare,
): Pick<LocalRound, 'learningRateScale' | 'minLearningRateScale'> {
  return scaling === 'adaptive'
    ? { learningRateScale: weight * Math.min(peers, LINEAR_PEERS) ** (1 / 4) }
    : { learningRateScale: weight, minLearningRateScale: 1 / peers };
}
