import type { Factors } from '../../../protocols/variates/messages.ts';
import type { Range } from '../../../src/sum/delta.ts';
import { areFinite } from '../../../src/sum/fixed-point.ts';
import type { TensorLayout } from '../../../src/sum/tensor-layout.ts';
import { tensorIndexAt, tensorSlices } from '../../../src/sum/tensor-layout.ts';
import type { Clock } from '../../../src/support/clock.ts';
import { runAtOnce } from '../../../src/support/sliced-task.ts';
import { peerRandom } from '../../../src/swarm-config.ts';
import { readFloats } from '../../checkpoint/checkpoint.ts';
import type { BatchLosses, LossProbe } from '../../replica/guards/loss-probe.ts';
import { relativeStep, sampleEntries } from '../../replica/guards/step-size.ts';
import type { LearnerInfo } from '../../replica/replica-host.ts';
import type { StepScaling } from '../../replica/step-scaling.ts';
import type { ReplicaPhase, ReplicaSize } from '../../sync/replica-schedule.ts';
import { LINEAR_PEERS } from '../../sync/rule/damped-sum.ts';
import type { SyncedTensor } from '../../sync/synced-tensor.ts';
import { GradientCorrector } from '../../sync/variates/gradient-corrector.ts';
import type { EvaluationScope, Learner, LocalRound } from '../learner.ts';
import type { ReplicaScores } from '../learner-host.ts';
import { UNDESCRIBED_LEARNER, withDefaultScores } from '../learner-host.ts';
import type { LearnerSetup } from '../learner-setup.ts';
import { LocalWeights } from '../local-weights.ts';
import { LookaheadBuffer } from '../lookahead-buffer.ts';
import { matrixLayoutOf } from './matrix-layout.ts';
import type { SharedCopy, WeightChanges } from './own-weights.ts';
import { OwnWeights } from './own-weights.ts';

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

export interface StepsRequest extends Pick<LocalRound, 'steps' | 'swarmSamples'>, WeightChanges {
  /** The number of contributing peers, including this one. */
  readonly members: number;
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
  readonly #batches = new Map<keyof LossProbe, BatchLosses>();
  #drawn = 0;

  constructor({ config, start, createLearner }: LearnerSetup, clock: Pick<Clock, 'nowMs'>, shard: number) {
    const weights = new OwnWeights(start, config);
    this.#clock = clock;
    this.#layout = matrixLayoutOf(config.layout);
    this.#batchSize = config.batchSize;
    this.#weights = weights;
    this.#variates = new GradientCorrector(this.#layout, peerRandom(config.seed, shard).fork('variates'));
    this.#learner = createLearner(
      new LocalWeights(config.layout, weights, new LookaheadBuffer(1, weights), this.#variates),
      shard,
    );
  }

  /** Restores the learner's part of a checkpoint, if there is one. Throws MESSAGE_INVALID. */
  start(saved: { readonly optimizer: Uint8Array; readonly drawn: number } | null): LearnerTraits {
    const {
      info = UNDESCRIBED_LEARNER,
      optimizerState = [],
      lossProbe,
      sharedRefreshes = null,
      replicaSize = null,
    } = this.#learner;
    if (saved !== null) {
      runAtOnce(readFloats('optimizer', saved.optimizer, optimizerState));
      this.#drawn = saved.drawn;
      this.#learner.skipSamples?.(saved.drawn);
    }
    return { info, hasLossProbe: lossProbe !== undefined, sharedRefreshes, replicaSize };
  }

  async train({
    steps,
    swarmSamples,
    members,
    phase,
    shared,
    correction,
    synced,
    ...changes
  }: StepsRequest): Promise<StepsResult> {
    const learner = this.#learner;
    const weights = this.#weights;
    const startMs = this.#clock.nowMs();
    weights.change(changes);
    if (shared !== null) weights.shared = shared;
    if (correction !== null) this.#variates.setCorrection(correction);
    const before = sampleEntries(weights.values);
    await learner.deviceResidual?.syncToDevice();
    const loss = await learner.train({
      steps,
      swarmSamples,
      phase,
      ...learningRateScalesOf(learner.stepScaling ?? 'linear', members),
    });
    await learner.deviceResidual?.syncToHost();
    this.#drawn += steps * this.#batchSize;
    const stepSize = relativeStep(before, sampleEntries(weights.values)) / Math.sqrt(steps);
    return { loss, stepSize, upload: synced && this.#read(synced), tookMs: this.#clock.nowMs() - startMs };
  }

  /** Applies the changes, and returns all weights. */
  readAll(changes: WeightChanges): Upload {
    this.#weights.change(changes);
    return this.#read({ low: 0, high: this.#layout.size });
  }

  /** See `GradientCorrector.factorize`. */
  factorize(ranks: readonly number[]): Factors {
    return this.#variates.factorize(ranks);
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
  state(): { readonly optimizer: readonly Float32Array[]; readonly drawn: number } {
    const { optimizerState = [] } = this.#learner;
    // An unreadable checkpoint must never replace a good one.
    if (!optimizerState.every(areFinite)) this.reset();
    return { optimizer: optimizerState.map((vector) => vector.slice()), drawn: this.#drawn };
  }

  #read(range: Range): Upload {
    const { stepScaling: scaling = 'linear' } = this.#learner;
    const mask = this.#learner.pruningMask?.()?.slice(range.low, range.high) ?? null;
    return {
      values: this.#weights.values.slice(range.low, range.high),
      scaling,
      mask,
      momentum: new Map(this.#momentumRows(range)),
    };
  }

  *#momentumRows(range: Range): Generator<[number, Float32Array]> {
    const { orthogonalizedMomentum: momentum } = this.#learner;
    if (momentum === undefined) return;
    for (const { tensor, low } of tensorSlices(this.#layout, range)) {
      if (tensor.outputAxis === undefined) continue;
      const [rows, columns] = tensor.shape as [number, number];
      const count = Math.min(MOMENTUM_ROWS, rows);
      const sample = new Float32Array(count * columns);
      for (let k = 0; k < count; k++) {
        const first = tensor.offset + columns * Math.floor((k * rows) / count);
        sample.set(momentum.subarray(first, first + columns), k * columns);
      }
      yield [tensorIndexAt(this.#layout, low), sample];
    }
  }
}

/**
 * A scenario's learning rate is that of one optimizer on the batches of all peers. A normalized step on one peer's batch is
 * more noise and less signal than that, so it has to be longer. See ../README.md.
 */
function learningRateScalesOf(
  scaling: StepScaling,
  members: number,
): Pick<LocalRound, 'learningRateScale' | 'minLearningRateScale'> {
  return scaling === 'adaptive'
    ? { learningRateScale: Math.min(members, LINEAR_PEERS) ** (1 / 4) }
    : { learningRateScale: 1, minLearningRateScale: 1 / members };
}
