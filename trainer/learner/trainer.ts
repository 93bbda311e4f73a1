import type { LearnerInfo } from '../../peer/accumulator/accumulator-client.ts';
import { type LossProbe, typicalLoss } from '../../peer/accumulator/guards/loss-probe.ts';
import type { StepScaling } from '../../peer/accumulator/step-scaling.ts';
import type { EvaluationScope, Learner, LearnerScores, LearnerSetup, LocalRound } from '../../peer/learner/learner.ts';
import type { DealtLearner } from '../../peer/learner/learner-runner.ts';
import type { LocalWeights } from '../../peer/learner/local-weights.ts';
import type { ReplicaSize } from '../../peer/sync/replica-schedule.ts';
import { REFRESHES } from '../../src/compression/schedule.ts';
import { usesBatchStatistics } from '../../src/config/variable-layout.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import { seededRandom } from '../../src/support/random.ts';
import { budgetOf, compresses, regularizerFor } from '../compression/model/budget.ts';
import { createCompressor } from '../compression/model/create-compressor.ts';
import type { ModelCompressor } from '../compression/model/model-compressor.ts';
import type { Compute } from '../compute/compute.ts';
import type { DeviceModel } from '../compute/device/device-model.ts';
import type { Dataset, Minibatch } from '../data/dataset.ts';
import { calibrationSamples, type EvaluationSamples } from '../data/sampling/evaluation-samples.ts';
import { Minibatches } from '../data/sampling/minibatches.ts';
import type { Manifest } from '../manifest.ts';
import type { Optimizer } from '../optimizers/optimizer.ts';
import { optimizerOf } from '../optimizers/optimizers.ts';
import { DeviceModelSteps } from './device-model-steps.ts';
import { Evaluator } from './evaluator.ts';
import { Schedule } from './learning-rate.ts';
import { LocalSteps } from './local-steps.ts';
import { lossProbe, referenceBatches } from './loss-probe.ts';
import { ModelExport } from './model-export.ts';
import { fileSizer, usageOfData } from './model-file.ts';
import { peerShard, sampleRandom } from './peer-shard.ts';
import { PolyakLimit } from './polyak-limit.ts';
import { SharedModel } from './shared-model.ts';
import { isEvenSplit, SharedSamples } from './shared-samples.ts';
import { startValues } from './start-values.ts';
import { swarmConfigOf } from './swarm-config-of.ts';
import { describeTrainer, lossWarnings } from './trainer-info.ts';
import { keepsWeightsOnDevice } from './weight-placement.ts';

/** What the trainers of one thread share. */
export interface TrainerResources {
  readonly compute: Compute;
  readonly dataset: Dataset;
  readonly samples: EvaluationSamples;
  /**
   * The result of `startValues`, if precomputed for many peers. Defaults to random weights from the manifest's seed.
   */
  readonly start?: Int32Array;
  /** Whether even a small model stays on the device of the `tensorflow` backend under the default exchange. */
  readonly isOnDevice?: boolean;
}

/** Returns the setup of one peer that uses the built-in trainer. */
export function trainerSetupOf(components: TrainerResources, manifest: Manifest): LearnerSetup {
  const { compute, dataset } = components;
  const model = new SharedModel(compute, {
    start: components.start ?? startValues(manifest, compute.layout, null),
    unit: fixedPointUnit(manifest.exchange.latticeBits),
    samples: () => calibrationSamples(dataset, seededRandom(manifest.seed).fork('statistics')),
  });
  const reference = referenceBatches(dataset, manifest);
  return {
    config: swarmConfigOf(manifest),
    start: model.start,
    createLearner: (weights, shard) => new Trainer({ ...components, model, reference, weights }, manifest, shard),
    hasWeightStore: (shard) => keepsWeightsOnDevice(components, manifest, shard),
  };
}

interface TrainerParts extends TrainerResources {
  readonly model: SharedModel;
  readonly reference: readonly Minibatch[];
  readonly weights: LocalWeights;
}

/** The built-in learner: a TensorFlow.js model, a data set, an optimizer, and optional pruning and quantization. */
class Trainer implements DealtLearner {
  readonly info: LearnerInfo;
  readonly labelSkew: number;
  readonly lossProbe: LossProbe;
  readonly sharedRefreshes: number;
  readonly sharedData: SharedSamples | undefined;
  readonly orthogonalizedMomentum: Float32Array | undefined;
  readonly weightStore: DeviceModel | undefined;
  readonly #manifest: Manifest;
  readonly #dataset: Dataset;
  readonly #model: SharedModel;
  readonly #samples: EvaluationSamples;
  readonly #minibatches: Minibatches;
  readonly #optimizer: Optimizer;
  readonly #schedule: Schedule;
  readonly #limit: PolyakLimit;
  readonly #compressor: ModelCompressor;
  readonly #export: ModelExport;
  readonly #evaluator: Evaluator;
  readonly #steps: LocalSteps;
  /** The weights that the model currently trains or evaluates with. */
  readonly #scratch: Float32Array;
  /** See `LocalRound.compressionProgress`. */
  #progress = 0;

  constructor(parts: TrainerParts, manifest: Manifest, shard: number) {
    const { model, dataset, samples } = parts;
    const { training, seed } = manifest;
    const { indices, skew } = peerShard(dataset, manifest, shard);
    const budget = budgetOf(manifest, shard);
    const sizeOf = fileSizer(manifest, usageOfData(dataset), budget?.coder);
    const compressor = createCompressor(model.layout, budget, sizeOf);
    const optimizer = optimizerOf(training).create(model.layout, training);
    const shared = isEvenSplit(manifest.data) ? new SharedSamples(dataset, manifest, shard, indices) : undefined;
    const minibatches = new Minibatches(dataset, shared ?? indices, training.batchSize, sampleRandom(seed, shard));
    const limit = new PolyakLimit(training, usesBatchStatistics(parts.compute.layout));
    const stepParts = { limit, model, compressor, optimizer, minibatches, local: parts.weights };
    this.info = describeTrainer(parts, manifest, shard, indices);
    this.labelSkew = skew;
    this.sharedData = shared;
    this.sharedRefreshes = compresses(budget) ? REFRESHES : 0;
    this.orthogonalizedMomentum = optimizer.orthogonalizedMomentum;
    this.lossProbe = lossProbe({ ...parts, indices }, manifest, shard);
    this.weightStore = keepsWeightsOnDevice(parts, manifest, shard)
      ? model.deviceModel(manifest, optimizer, regularizerFor(budget))
      : undefined;
    this.#manifest = manifest;
    this.#dataset = dataset;
    this.#model = model;
    this.#samples = samples;
    this.#minibatches = minibatches;
    this.#optimizer = optimizer;
    this.#limit = limit;
    this.#schedule = new Schedule(manifest);
    this.#compressor = compressor;
    this.#scratch = new Float32Array(model.layout.size);
    this.#export = new ModelExport(
      {
        weights: parts.weights,
        compressor,
        model,
        dataset,
        shard: indices,
        scratch: this.#scratch,
        sizeOf,
        isLossless: budget === null,
      },
      manifest,
    );
    this.#evaluator = new Evaluator(model, samples, manifest.target);
    this.#steps = this.weightStore ? new DeviceModelSteps(stepParts, this.weightStore) : new LocalSteps(stepParts);
  }

  get stepScaling(): StepScaling {
    return optimizerOf(this.#manifest.training).isNormalized || this.#steps.isNormalizing ? 'adaptive' : 'linear';
  }

  get replicaSize(): ReplicaSize | undefined {
    return this.#compressor.replicaSize;
  }

  get methodStates(): Learner['methodStates'] {
    return this.#compressor.methodStates;
  }

  get optimizerState(): readonly Float32Array[] {
    return this.#optimizer.state;
  }

  async train({
    steps,
    learningRateScale,
    minLearningRateScale: share,
    swarmSamples,
    compressionProgress = 0,
    phase,
  }: LocalRound): Promise<number> {
    if (phase !== undefined) this.#compressor.enter(phase);
    this.#progress = Math.max(this.#progress, compressionProgress);
    await this.#updateMasks(swarmSamples);
    const rate = this.#schedule.rate(swarmSamples) * learningRateScale;
    const l1 = this.#schedule.l1(this.#progress);
    const { clipNorm } = this.#manifest.training;
    return this.#steps.run({ localSteps: steps, rate, share, l1, clipNorm }, this.#scratch);
  }

  /** Scores the model as it would be saved. Until compression begins, a run with a target scores the dense weights. */
  async evaluate(scope: EvaluationScope, swarmSamples: number): Promise<LearnerScores> {
    await this.#updateMasks(swarmSamples);
    if (scope === 'final') await this.#export.shrink(this.#samples);
    const isDense = scope !== 'final' && this.#manifest.target.value !== null && this.#compressor.isPending;
    const isCompressed = isDense ? false : this.#export.finish(scope === 'final');
    // Finishing may have pruned more weights.
    await this.#clearPruned(this.#compressor.trainableMask());
    this.#export.restore(this.#scratch, isDense);
    const { scores, whole } = await this.#evaluator[scope](this.#scratch);
    const reference = scope === 'subset' && {
      referenceLoss: typicalLoss(await this.lossProbe.validation()(this.#scratch)),
    };
    const replicaBytes = whole && this.#manifest.target.replicaBytes !== null ? await this.#export.bytes() : null;
    const latentAccuracy = scope === 'final' ? await this.#localAccuracy() : null;
    const warnings =
      scope === 'final' ? [...lossWarnings(this.#dataset.lateLosses?.()), ...this.#export.warnings()] : [];
    return {
      ...scores,
      ...reference,
      whole,
      replicaBytes,
      latentAccuracy,
      isCompressed,
      ...(warnings.length > 0 && { warnings }),
    };
  }

  save(): Promise<Uint8Array> {
    return this.#export.exportFile();
  }

  keepDense(): void {
    this.#export.keepsDense = true;
  }

  skipSamples(count: number): void {
    this.#minibatches.advance(count);
  }

  resetOptimizer(): void {
    (this.weightStore ?? this.#optimizer).reset();
    this.#limit.reset();
  }

  pruningMask(): Uint8Array | null {
    return this.#compressor.trainableMask();
  }

  maskMomentum(delta: Delta): void {
    this.#optimizer.published(delta);
  }

  async #localAccuracy(): Promise<number | null> {
    if (this.weightStore === undefined) this.#steps.writeWeights(this.#scratch);
    else if (this.weightStore.hasWeights) {
      const weights = await this.weightStore.readWeights(this.#scratch);
      if (this.replicaSize !== undefined) this.#compressor.compress(weights.slice(), this.#scratch);
    }
    return (await this.#model.evaluate(this.#scratch, this.#samples.whole)).accuracy ?? null;
  }

  /** Recomputes pruning masks and codebooks when they are due. */
  async #updateMasks(swarmSamples: number): Promise<void> {
    this.#progress = Math.max(this.#progress, this.#schedule.progress(swarmSamples));
    await this.#clearPruned(await this.#export.updateMasks(this.#progress));
  }

  async #clearPruned(mask: Uint8Array | null): Promise<void> {
    if (mask !== null) await (this.weightStore ?? this.#optimizer).clearPruned(mask);
  }
}
