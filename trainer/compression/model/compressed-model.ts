import type { ReplicaPhase, ReplicaSize } from '../../../peer/sync/replica-schedule.ts';
import type { StoredTensor } from '../../../src/compression/coded-tensor.ts';
import type { Quantizer } from '../../../src/compression/quantizers/quantizer.ts';
import { quantizerOf } from '../../../src/compression/quantizers/quantizers.ts';
import { hasWindows } from '../../../src/compression/quantizers/shared-windows.ts';
import {
  compressionProgress,
  densityAt,
  PRUNE_BELOW,
  PRUNE_FROM,
  PRUNE_TO,
  QUANTIZE_FROM,
  QUANTIZED_FROM,
  REFRESHES,
  RESTORE_ABOVE,
  regrows,
} from '../../../src/compression/schedule.ts';
import type { Layout, TensorSlot } from '../../../src/config/variable-layout.ts';
import type { UnprunedIndices } from '../../../src/kernels/float-vectors.ts';
import { copyAt } from '../../../src/kernels/unpruned.ts';
import type { MethodStates } from '../../../src/methods/method-states.ts';
import type { StepCompression } from '../../compute/device/device-compression.ts';
import { penalize, type Regularizer, regularizerOf } from '../../optimizers/regularizers.ts';
import type { GetLayerInputs, ImportanceScorer, Pruner } from '../pruners/pruner.ts';
import { prunerOf } from '../pruners/pruners.ts';
import { Codebooks } from './codebooks.ts';
import { densityFor, type FileSizer, tensorBytes } from './file-size.ts';
import type { CompressionBudget, ModelCompressor } from './model-compressor.ts';

/**
 * Convolutions are not pruned if they make up at most this fraction of the kept weights, because each of their weights
 * affects every position of an image.
 */
const CONVOLUTIONS_SHARE = 1 / 3;
/** With a size goal, the file is measured once per `MEASURED_EVERY` refreshes, aiming `SIZE_MARGIN` below the goal. */
const MEASURED_EVERY = 6;
const SIZE_MARGIN = 0.02;
/** The largest factor by which one measurement can change the density. */
const MAX_DENSITY_CHANGE = 1.5;
/**
 * From this fraction of the run, a file within `MIN_SIZE_MARGIN` of its goal (or above it) is trimmed immediately, by
 * raising the pruning cutoff in increments of `TRIMMING_STEP`.
 */
const TRIMMED_FROM = 0.9;
const MIN_SIZE_MARGIN = 0.01;
const TRIMMING_STEP = 0.02;
/** Hysteresis keeps some weights below the threshold. Once it is pruned, a model may exceed its density by this factor. */
const MAX_DENSITY_EXCESS = 1.02;
/** If the cutoff does not suffice, the density falls by at least this factor, at most this many times. */
const TRIMMING = { factor: 0.97, tries: 24 };

/**
 * Prunes and quantizes a model during training. It applies gradual pruning on a cubic schedule (Zhu and Gupta, To
 * prune, or not to prune, 2017) with regrowth (Guo et al., Dynamic Network Surgery, 2016), followed by
 * quantization-aware training with codebooks (Han et al., Deep Compression, 2016).
 */
export class CompressedModel implements ModelCompressor {
  readonly #layout: Layout;
  readonly #budget: CompressionBudget;
  readonly #sizeOf: FileSizer;
  /** The weight tensors that may be pruned. */
  readonly #prunable: readonly TensorSlot[];
  /** The target density of the prunable tensors. */
  #density: number;
  readonly #pruner: Pruner;
  /** Null for magnitude pruning. */
  readonly #scorer: ImportanceScorer | null;
  readonly #quantizer: Quantizer;
  /** Null if codebook quantization is disabled. */
  readonly #codebooks: Codebooks | null;
  readonly #regularizer: Regularizer;
  /** Replaced by each pruning, so that a device can upload only the difference. */
  #mask: Uint8Array;
  /** For each tensor, the flat-vector indices of its unpruned weights. */
  #kept: readonly Uint32Array[];
  /** The uncompressed weights from the most recent `compress` call. */
  #localWeights: Float32Array | null = null;
  #isPruned = false;
  #refreshedAt = -1;
  /** The place of the latest refresh in the schedule. */
  #progress = 0;
  #phase: ReplicaPhase = { isMixed: false, isDense: false };

  /** @param sizeOf What a size goal refers to. By default, only the tensors count. */
  constructor(
    layout: Layout,
    given: CompressionBudget,
    sizeOf: FileSizer = (tensors) => tensorBytes(tensors, layout, given.coder),
  ) {
    const { bytes, levels } = given;
    const budget =
      bytes === undefined
        ? given
        : { ...given, density: densityFor(bytes - sizeOf(emptyTensors(layout)), layout, levels) };
    this.#sizeOf = sizeOf;
    this.#layout = layout;
    this.#budget = budget;
    this.#pruner = prunerOf(budget.pruner, budget.methods ?? {});
    this.#scorer = this.#pruner.createScorer?.(layout) ?? null;
    this.#quantizer = quantizerOf(budget.quantizer, budget.methods ?? {});
    this.#regularizer = regularizerOf(budget.regularizer);
    const sharesWindows = (slot: TensorSlot) => this.#quantizer.sharesWindows === true && hasWindows(slot);
    const kernels = layout.tensors.filter((slot) => slot.role === 'kernel' && !sharesWindows(slot));
    const convolutions = kernels.filter(isConvolution);
    const left = budget.density * entriesOf(kernels);
    const spares = !this.#prunes || entriesOf(convolutions) <= CONVOLUTIONS_SHARE * left;
    const whole = spares ? convolutions : kernels.filter(isDepthwise);
    this.#prunable = kernels.filter((kernel) => !whole.includes(kernel));
    this.#density = Math.max(0, left - entriesOf(whole)) / Math.max(1, entriesOf(this.#prunable));
    this.#mask = new Uint8Array(layout.size).fill(1);
    this.#kept = this.#keptByTensor();
    this.#codebooks = this.#createCodebooks();
  }

  get coder(): string | undefined {
    return this.#budget.coder;
  }

  get replicaSize(): ReplicaSize {
    const { density, levels } = this.#budget;
    return { density, bitsPerWeight: density * (this.#quantizer.round ? 16 : Math.log2(levels ?? 2 ** 32)) };
  }

  get methodStates(): MethodStates | undefined {
    return this.#scorer?.states;
  }

  get isPending(): boolean {
    return this.#refreshedAt < 0;
  }

  get hasUntrainedCodebooks(): boolean {
    return this.#codebooks !== null && this.#progress < QUANTIZED_FROM;
  }

  get #prunes(): boolean {
    return this.#budget.density < 1 || this.#budget.bytes !== undefined;
  }

  enter(phase: ReplicaPhase): void {
    this.#phase = phase;
  }

  addNoise(weights: Float32Array): void {
    this.#scorer?.addNoise?.(weights);
  }

  learn(weights: Float32Array, gradient: Float32Array): void {
    this.#scorer?.learn?.(weights, gradient);
    if (this.#localWeights !== null) this.#codebooks?.learn(this.#localWeights, gradient, this.#kept);
  }

  penalize(gradient: Float32Array, weights: Float32Array, factor: number): void {
    penalize(this.#regularizer, gradient, weights, { layout: this.#layout, factor });
  }

  async observe(shared: Float32Array, layerInputs: GetLayerInputs): Promise<void> {
    if (this.#prunes) await this.#scorer?.observe?.(shared, layerInputs);
  }

  isDue(progress: number): boolean {
    return (
      compressionProgress(progress, this.#phase.isMixed) >= PRUNE_FROM &&
      Math.floor(progress * REFRESHES) > this.#refreshedAt
    );
  }

  refresh(shared: Float32Array, runProgress: number): void {
    const progress = compressionProgress(runProgress, this.#phase.isMixed);
    this.#refreshedAt = Math.floor(runProgress * REFRESHES);
    this.#progress = progress;
    if (progress >= PRUNE_TO && this.#refreshedAt % MEASURED_EVERY === 0) this.#reachSize(shared);
    if (this.#prunes) this.#prune(shared, densityAt(progress, this.#density));
    this.#limitDensity(shared);
    if (progress >= QUANTIZE_FROM) this.#codebooks?.refresh(shared, this.#kept);
    this.#trim(shared, MIN_SIZE_MARGIN);
  }

  trim(shared: Float32Array): void {
    this.#trim(shared, 0);
    this.#limitDensity(shared);
  }

  isFinished(shared: Float32Array): boolean {
    const { bytes } = this.#budget;
    if (this.#prunes && this.#progress < PRUNE_TO) return false;
    return bytes === undefined || this.#sizeOf(this.tensors(shared)) <= bytes;
  }

  compress(parameters: Float32Array, into: Float32Array): void {
    this.#localWeights = this.#phase.isDense ? null : parameters;
    if (this.#phase.isDense) {
      into.set(parameters);
      return;
    }
    this.#restrict(parameters, into);
    if (this.#quantizer.round) for (const tensor of this.#tensorsOf(into)) this.#quantizer.round(tensor, true);
  }

  /** Applies the pruning mask, and the codebooks if there are any. */
  #restrict(parameters: Float32Array, into: Float32Array): void {
    const codebooks = this.#codebooks?.isEmpty === false ? this.#codebooks : null;
    if (!this.#isPruned && codebooks === null) {
      into.set(parameters);
      return;
    }
    into.fill(0);
    if (codebooks !== null) codebooks.write(parameters, this.#kept, into);
    else for (const kept of this.#kept) copyAt(into, parameters, kept);
  }

  stepCompression(): StepCompression {
    const isQuantized = !this.#phase.isDense && this.#codebooks?.isEmpty === false;
    return {
      mask: this.kept() && this.#mask,
      codebooks: isQuantized ? this.#codebooks!.values : null,
      freezesPruned: this.trainable() !== null,
    };
  }

  kept(): UnprunedIndices {
    return this.#isPruned && !this.#phase.isDense ? this.#kept : null;
  }

  get #regrows(): boolean {
    return regrows(this.#budget.density);
  }

  trainable(): UnprunedIndices {
    return this.#regrows && !this.#phase.isMixed ? null : this.kept();
  }

  trainableMask(): Uint8Array | null {
    return this.#isPruned && !this.#regrows ? this.#mask : null;
  }

  tensors(parameters: Float32Array): readonly StoredTensor[] {
    const codebooks = this.#codebooks?.isEmpty === false ? this.#codebooks : this.#createCodebooks();
    if (codebooks !== null) {
      if (codebooks.isEmpty) codebooks.refresh(parameters, this.#kept);
      return codebooks.coded(parameters, this.#kept);
    }
    return this.prunedTensors(parameters);
  }

  prunedTensors(parameters: Float32Array): readonly StoredTensor[] {
    const values = new Float32Array(parameters.length);
    for (const kept of this.#kept) copyAt(values, parameters, kept);
    const tensors = this.#tensorsOf(values);
    for (const tensor of tensors) this.#quantizer.round?.(tensor, false);
    return tensors;
  }

  #createCodebooks(): Codebooks | null {
    const { levels } = this.#budget;
    if (levels === null || this.#quantizer.round) return null;
    return new Codebooks(this.#layout, { quantizer: this.#quantizer, levels, prunable: this.#prunable });
  }

  /** Splits a flat vector into one view per tensor. */
  #tensorsOf(values: Float32Array): Float32Array[] {
    return this.#layout.tensors.map(({ offset, size }) => values.subarray(offset, offset + size));
  }

  /** Measures the file size and adjusts the target density toward the size goal. */
  #reachSize(shared: Float32Array): void {
    const { bytes } = this.#budget;
    if (bytes === undefined || !this.#isPruned) return;
    const change = ((1 - SIZE_MARGIN) * bytes) / this.#sizeOf(this.tensors(shared));
    this.#density = Math.min(1, this.#density * Math.max(1 / MAX_DENSITY_CHANGE, Math.min(MAX_DENSITY_CHANGE, change)));
  }

  /** Prunes what hysteresis has kept beyond the density, while the model can still recover from that. */
  #limitDensity(shared: Float32Array): void {
    if (this.#budget.bytes !== undefined || !this.#prunes || this.#progress < PRUNE_TO) return;
    const kept = this.#prunable.reduce((sum, slot) => sum + this.#kept[this.#layout.tensors.indexOf(slot)]!.length, 0);
    if (kept > MAX_DENSITY_EXCESS * this.#density * entriesOf(this.#prunable)) this.#prune(shared, this.#density, 1);
  }

  /** Prunes until the file fits. Hysteresis would otherwise make the mask lag behind a reduced density. */
  #trim(shared: Float32Array, margin: number): void {
    const { bytes } = this.#budget;
    if (bytes === undefined || this.#progress < TRIMMED_FROM) return;
    const excess = () => this.#sizeOf(this.tensors(shared)) / ((1 - margin) * bytes);
    for (let below = PRUNE_BELOW + TRIMMING_STEP; below < RESTORE_ABOVE; below += TRIMMING_STEP) {
      const factor = excess();
      if (factor <= 1) return;
      if (factor > RESTORE_ABOVE) break;
      this.#prune(shared, this.#density, below);
    }
    for (let tries = 0, factor = excess(); tries < TRIMMING.tries && factor > 1; tries++, factor = excess()) {
      this.#density *= Math.min(TRIMMING.factor, 1 / factor);
      this.#prune(shared, this.#density, RESTORE_ABOVE);
    }
  }

  #prune(shared: Float32Array, density: number, pruneBelow = PRUNE_BELOW): void {
    const kernels = this.#prunable;
    const scores = this.#scoresOf(shared);
    const values = kernels.map(({ offset, size }) => scores.subarray(offset, offset + size));
    const thresholds = this.#pruner.thresholds(values, density);
    this.#mask = this.#mask.slice();
    for (const [k, { offset, size }] of kernels.entries()) {
      // The first pruning uses no hysteresis, so a peer that joins late or restarts gets a mask like the others'.
      const pruneCutoff = (this.#isPruned ? pruneBelow : 1) * thresholds[k]!;
      const restoreCutoff = (this.#isPruned ? RESTORE_ABOVE : 1) * thresholds[k]!;
      for (let i = offset; i < offset + size; i++) {
        const score = Math.abs(scores[i]!);
        if (score < pruneCutoff) this.#mask[i] = 0;
        else if (score > restoreCutoff) this.#mask[i] = 1;
      }
    }
    this.#isPruned = true;
    this.#kept = this.#keptByTensor();
  }

  #scoresOf(shared: Float32Array): Float32Array {
    if (this.#scorer === null) return shared;
    const scores = new Float32Array(shared.length);
    this.#scorer.writeScores(shared, scores);
    return scores;
  }

  #keptByTensor(): readonly Uint32Array[] {
    return this.#layout.tensors.map(({ offset, size }) => {
      const kept = new Uint32Array(size);
      let count = 0;
      for (let i = offset; i < offset + size; i++) if (this.#mask[i] !== 0) kept[count++] = i;
      return kept.slice(0, count);
    });
  }
}

function emptyTensors({ tensors }: Layout): StoredTensor[] {
  return tensors.map(({ size }) => ({ codes: new Uint8Array(size), codebook: Float32Array.of(1) }));
}

function isConvolution({ role, shape }: TensorSlot): boolean {
  return role === 'kernel' && shape.length > 2;
}

/** Depthwise kernels are not pruned, because they have few weights, and each affects a whole channel. */
function isDepthwise({ name }: TensorSlot): boolean {
  return name.endsWith('/depthwise_kernel');
}

function entriesOf(kernels: readonly TensorSlot[]): number {
  return kernels.reduce((entries, { size }) => entries + size, 0);
}
