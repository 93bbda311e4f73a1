import { type TensorLayout, tensorSlices } from '../../sum/tensor-layout.ts';
import type { SlicedTask } from '../../support/sliced-task.ts';
import { evenPruner } from '../pruners/magnitude.ts';
import { densityAt, PRUNE_FROM, PRUNE_TO, QUANTIZE_FROM } from '../schedule.ts';
import type { CompressionPlan } from './plan.ts';
import { type ReadWeights, TensorCompressor } from './tensor-compressor.ts';

/** The pruner's thresholds come from about this many weights. */
const SAMPLED_WEIGHTS = 2 ** 20;
/** From this fraction of the run, the mask stays as it is, so that batch norm statistics can settle. */
const MASK_FIXED_FROM = 0.9;

/**
 * Prunes and quantizes named tensors of any size, chunk by chunk. It keeps no weights: masks and levels are refreshed
 * from the shared ones, and applied to whichever the caller passes.
 */
export class ReplicaCompressor {
  readonly plan: CompressionPlan;
  readonly #layout: TensorLayout;
  readonly #tensors: readonly TensorCompressor[];
  readonly #byName: ReadonlyMap<string, TensorCompressor>;
  #isMaskFinal = false;

  constructor(layout: TensorLayout, plan: CompressionPlan, read: ReadWeights) {
    this.plan = plan;
    this.#layout = layout;
    this.#tensors = plan.tensors.map((tensor) => new TensorCompressor(tensor, plan, read));
    this.#byName = new Map(this.#tensors.map((each) => [each.tensor.name, each]));
  }

  /** The fraction of the run from which `refresh` has anything to do. */
  get startsAt(): number {
    return this.plan.density < 1 ? PRUNE_FROM : QUANTIZE_FROM;
  }

  /** The fraction of the run from which the replica has its final sparsity and bits. */
  get endsAt(): number {
    return this.plan.bits === null ? PRUNE_TO : QUANTIZE_FROM;
  }

  /** Updates the masks and the levels for a fraction of the run. */
  *refresh(progress: number): SlicedTask {
    const { density, bits } = this.plan;
    if (density < 1 && progress >= PRUNE_FROM && !(this.#isMaskFinal && progress >= MASK_FIXED_FROM)) {
      yield* this.#prune(densityAt(progress, density));
      this.#isMaskFinal = progress >= PRUNE_TO;
    }
    if (bits !== null && progress >= QUANTIZE_FROM) for (const tensor of this.#tensors) yield* tensor.fitLevels();
  }

  /** Undoes the quantization, and unless `keepsMasks` also the pruning. */
  relax(keepsMasks: boolean): void {
    this.#isMaskFinal &&= keepsMasks;
    for (const tensor of this.#tensors) {
      tensor.dropLevels();
      if (!keepsMasks) tensor.dropMask();
    }
  }

  /** Compresses a chunk of the weights in place. */
  compress(values: Float32Array, offset: number): void {
    for (const { tensor, low, high } of tensorSlices(this.#layout, { low: offset, high: offset + values.length })) {
      this.#byName.get(tensor.name)?.compress(values.subarray(low - offset, high - offset), low - tensor.offset);
    }
  }

  /** Returns a tensor's mask, or null if it is not pruned yet. */
  maskOf(name: string): Uint8Array | null {
    return this.#byName.get(name)?.mask ?? null;
  }

  /** The mean size of a weight once the schedule has ended, without its position. */
  get bitsPerWeight(): number {
    const { tensors, density, bits } = this.plan;
    const share = tensors.reduce((sum, { size }) => sum + size, 0) / this.#layout.size;
    return share * density * (bits ?? 32) + (1 - share) * 32;
  }

  /** Undoes the steps of the weights in a chunk that were pruned `before` them. */
  dropPrunedSteps(before: Float32Array, values: Float32Array, offset: number): void {
    for (const { tensor, low, high } of tensorSlices(this.#layout, { low: offset, high: offset + values.length })) {
      const mask = this.maskOf(tensor.name);
      if (mask === null) continue;
      for (let i = low; i < high; i++)
        if (mask[i - tensor.offset] === 0 && before[i - offset] === 0) values[i - offset] = 0;
    }
  }

  *#prune(density: number): SlicedTask {
    const { pruner } = this.plan;
    if (pruner === null && density === this.plan.density) {
      for (const tensor of this.#tensors) yield* tensor.pruneToTwoOfFour(Number.POSITIVE_INFINITY);
      return;
    }
    const every = Math.ceil(this.#tensors.reduce((sum, { tensor }) => sum + tensor.size, 0) / SAMPLED_WEIGHTS);
    const samples: Float32Array[] = [];
    for (const tensor of this.#tensors) samples.push(yield* tensor.sampleScores(every));
    // On the way to 2:4, the weights above the threshold are exempt from the pattern: first all, and finally none.
    const thresholds = pruner?.thresholds(samples, density) ?? evenPruner.thresholds(samples, 2 * density - 1);
    for (const [k, tensor] of this.#tensors.entries()) {
      yield* pruner === null ? tensor.pruneToTwoOfFour(thresholds[k]!) : tensor.pruneBelow(thresholds[k]!);
    }
  }
}
