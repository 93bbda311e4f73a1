import type { LocalWeights } from '../../peer/learner/local-weights.ts';
import { restoreTensors, type StoredTensor } from '../../src/compression/coded-tensor.ts';
import { merit } from '../../src/config/metrics.ts';
import type { TensorSlot } from '../../src/config/variable-layout.ts';
import { formatFingerprint } from '../../src/sum/fingerprint.ts';
import { seededRandom } from '../../src/support/random.ts';
import type { Warning } from '../../src/support/warnings.ts';
import { distill } from '../compression/model/distillation.ts';
import { blocksOfSplit, dropBound } from '../compression/model/drop-bound.ts';
import type { FileSizer } from '../compression/model/file-size.ts';
import type { ModelCompressor, Student } from '../compression/model/model-compressor.ts';
import { type ShrinkInit, shrink } from '../compression/model/shrink.ts';
import { smallestStudent } from '../compression/model/smallest-student.ts';
import type { Dataset, Minibatch, Split } from '../data/dataset.ts';
import { drawSamples, type EvaluationSamples } from '../data/sampling/evaluation-samples.ts';
import { Minibatches } from '../data/sampling/minibatches.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { searchWarnings, validationFor } from './allowed-loss.ts';
import { encodeModelFile, usageOfData } from './model-file.ts';
import type { SharedModel } from './shared-model.ts';

export interface ModelExportComponents {
  readonly weights: LocalWeights;
  readonly compressor: ModelCompressor;
  readonly model: SharedModel;
  readonly dataset: Dataset;
  /** Indices of the samples in this peer's shard. */
  readonly shard: Uint32Array;
  /** Memory of the model's size, which any call may overwrite. */
  readonly scratch: Float32Array;
  readonly sizeOf: FileSizer;
  /** Whether the saved model is always the shared weights, so that the two can use the same memory. */
  readonly isLossless: boolean;
}

/** Turns the current shared weights into this peer's compressed model and its model file. */
export class ModelExport {
  /** Whether the model ends without its pruning and quantization. */
  keepsDense = false;
  readonly #components: ModelExportComponents;
  readonly #manifest: Manifest;
  readonly #shared: Float32Array;
  readonly #restored: Float32Array;
  /** The last result of post-training compression, and the fingerprint of the weights that it was made from. */
  #smallest: { readonly of: string; readonly tensors: readonly StoredTensor[] } | null = null;
  /** Fingerprint of the weights that were last exported. */
  #exported: string | null = null;
  /** The fingerprint of the weights with which the run has ended, and whether their file omits the codebooks. */
  #ending: { readonly of: string; readonly isUnquantized: boolean } | null = null;

  constructor(components: ModelExportComponents, manifest: Manifest) {
    this.#components = components;
    this.#manifest = manifest;
    this.#shared = components.isLossless ? components.scratch : new Float32Array(components.weights.layout.size);
    this.#restored = components.scratch;
  }

  /**
   * Recomputes pruning masks and codebooks if they are due. `progress` is the completed fraction of the run. Returns
   * the new mask (0 for entries that no longer train), or null if nothing was updated or every entry still trains.
   */
  async updateMasks(progress: number): Promise<Uint8Array | null> {
    const { compressor, model } = this.#components;
    if (!compressor.isDue(progress) || this.#isExported) return null;
    const shared = this.#values();
    await compressor.observe(shared, (tensor) => model.layerInputs(tensor, shared));
    compressor.refresh(shared, progress);
    return compressor.trainableMask();
  }

  /**
   * Trims the model to its density or size once that is due, and returns whether it is as compressed as its file has to be.
   * Returns undefined for a dense model, and before the end for one that is compressed after training.
   */
  finish(isFinal: boolean): boolean | undefined {
    const { compressor, sizeOf } = this.#components;
    const { loss, student } = compressor;
    if (loss === undefined && student === undefined) {
      if (compressor.replicaSize === undefined) return undefined;
      const shared = this.#values();
      if (!this.#isExported) compressor.trim(shared);
      return !this.keepsDense && !this.#isUnquantized && compressor.isFinished(shared);
    }
    if (!isFinal) return undefined;
    if (this.#smallest?.of !== this.#fingerprint()) return false;
    const bytes = student?.budget.bytes;
    return bytes === undefined || sizeOf(this.#smallest.tensors) <= bytes;
  }

  /** Applies post-training compression if the peer's budget calls for it. `test` only tells whether a model meets the target. */
  async shrink(test: EvaluationSamples): Promise<void> {
    const { loss, student } = this.#components.compressor;
    const of = this.#fingerprint();
    if (this.#smallest?.of === of || this.#isExported) return;
    if (loss !== undefined) this.#smallest = { of, tensors: await this.#smallestWithin(loss, test) };
    else if (student !== undefined) this.#smallest = { of, tensors: await this.#distilled(student) };
    else this.#ending = { of, isUnquantized: await this.#omitsCodebooks(test) };
  }

  /** Says if the search within an allowed loss has achieved little. */
  warnings(): Warning[] {
    const { compressor, model, dataset } = this.#components;
    const validation = compressor.loss === undefined ? null : validationFor(compressor.loss, dataset, this.#manifest);
    return validation && this.#smallest ? searchWarnings(this.#smallest.tensors, model.layout, validation) : [];
  }

  /** Codebooks that have had no training are used only if the model meets its target with them. */
  async #omitsCodebooks(test: EvaluationSamples): Promise<boolean> {
    const { compressor, model } = this.#components;
    if (!compressor.hasUntrainedCodebooks) return false;
    if (this.#manifest.target.value === null || !compressor.isFinished(this.#values())) return true;
    restoreTensors(compressor.tensors(this.#values()), model.layout, this.#restored);
    return !(await this.#meetsTarget(this.#restored, test));
  }

  /**
   * Returns the smallest model whose score on the validation split drops by at most `loss`: either the compressed
   * weights or a distilled student. If the split cannot show that, the result is the uncompressed model.
   */
  async #smallestWithin(loss: number, test: EvaluationSamples): Promise<readonly StoredTensor[]> {
    const { compressor, model, dataset, sizeOf } = this.#components;
    const { student } = compressor;
    const { layout } = model;
    const validation = validationFor(loss, dataset, this.#manifest);
    if (validation === null) return compressor.tensors(this.#values());
    const blocks = blocksOfSplit(dataset, validation);
    const meritOf = (parameters: Float32Array, block: Minibatch) => this.#meritOf(parameters, block);
    const dropOf = await dropBound(this.#values(), blocks, this.#manifest.target.metric, meritOf);
    const shrunk = await this.#shrunk({ loss, dropOf }, validation);
    if (student === undefined) return shrunk;
    // If the model has reached the target, a student must reach it too.
    const hasReached = await this.#meetsTarget(this.#values(), test);
    const toBeat = sizeOf(shrunk);
    const smallest = await smallestStudent(toBeat, async (bytes) => {
      const tensors = await this.#distilled({ ...student, budget: { ...student.budget, bytes } });
      restoreTensors(tensors, layout, this.#restored);
      const isWithin = (await dropOf(this.#restored)) <= loss;
      return isWithin && (!hasReached || (await this.#meetsTarget(this.#restored, test))) ? tensors : null;
    });
    return smallest !== null && sizeOf(smallest) < toBeat ? smallest : shrunk;
  }

  async #meetsTarget(parameters: Float32Array, test: EvaluationSamples): Promise<boolean> {
    const { metric, value } = this.#manifest.target;
    return value !== null && (await this.#meritOf(parameters, test.whole)) >= merit(value, metric);
  }

  async #meritOf(parameters: Float32Array, samples: Minibatch): Promise<number> {
    const { metric } = this.#manifest.target;
    return merit((await this.#components.model.evaluate(parameters, samples))[metric]!, metric);
  }

  async #distilled(student: Student): Promise<readonly StoredTensor[]> {
    const { model, dataset, shard, sizeOf } = this.#components;
    const { training, seed } = this.#manifest;
    const minibatches = new Minibatches(dataset, shard, training.batchSize, seededRandom(seed).fork('distillation'));
    const shared = this.#values();
    const teach = await model.teacher(shared);
    return distill({ model, sizeOf, nextBatch: () => teach(minibatches.next()) }, shared, student);
  }

  /** The rounding is fitted to training samples, because it would otherwise favor those that judge it. */
  #shrunk(goal: Pick<ShrinkInit, 'loss' | 'dropOf'>, validation: Split): Promise<readonly StoredTensor[]> {
    const { compressor, model, dataset } = this.#components;
    const { evaluation, seed } = this.#manifest;
    const random = seededRandom(seed).fork('allowed loss');
    const samples = drawSamples(dataset, dataset.train, evaluation.samples, random);
    const scored = drawSamples(dataset, validation, evaluation.samples, random);
    const accuracyOf = (parameters: Float32Array) => this.#meritOf(parameters, scored);
    const trialCost = modelSpecOf(this.#manifest.model.topology).multiplyAdds * scored.count;
    const shared = this.#values();
    const layerInputs = (kernel: TensorSlot) => model.layerInputs(kernel, shared);
    const whole = compressor.tensors(shared);
    return shrink(whole, { ...goal, layout: model.layout, accuracyOf, trialCost, model, samples, layerInputs });
  }

  /** Writes the weights to `into` exactly as a reader of the model file would decode them, or else without compression. */
  restore(into: Float32Array, isDense: boolean): void {
    if (isDense) into.set(this.#values());
    else restoreTensors(this.#tensors(), this.#components.model.layout, into);
  }

  /** Returns the `.mur` file. These weights are not compressed any further, so later scores describe this file. */
  exportFile(): Promise<Uint8Array> {
    const of = this.#fingerprint();
    this.#exported = of;
    if (this.#ending?.of !== of)
      this.#ending = { of, isUnquantized: this.#components.compressor.hasUntrainedCodebooks };
    return this.#file();
  }

  async bytes(): Promise<number> {
    return (await this.#file()).length;
  }

  async #file(): Promise<Uint8Array> {
    const { compressor, model, dataset } = this.#components;
    const fingerprint = this.#fingerprint();
    const learned = this.#tensors();
    restoreTensors(learned, model.layout, this.#restored);
    const all = await model.complete(this.#restored);
    const otherTensor = ({ offset, size }: TensorSlot) => all.slice(offset, offset + size);
    const header = { model: this.#manifest.model, fingerprint, usage: usageOfData(dataset), coder: compressor.coder };
    return encodeModelFile(header, learned, otherTensor);
  }

  #tensors(): readonly StoredTensor[] {
    if (this.#smallest?.of === this.#fingerprint()) return this.#smallest.tensors;
    const { compressor, model } = this.#components;
    if (this.keepsDense) {
      const values = this.#values();
      return model.layout.tensors.map(({ offset, size }) => values.slice(offset, offset + size));
    }
    return this.#isUnquantized ? compressor.prunedTensors(this.#values()) : compressor.tensors(this.#values());
  }

  get #isUnquantized(): boolean {
    return this.#ending?.isUnquantized === true && this.#ending.of === this.#fingerprint();
  }

  get #isExported(): boolean {
    return this.#exported !== null && this.#exported === this.#fingerprint();
  }

  #fingerprint(): string {
    return formatFingerprint(this.#components.weights.fingerprint());
  }

  #values(): Float32Array {
    this.#components.weights.readShared(this.#shared);
    return this.#shared;
  }
}
