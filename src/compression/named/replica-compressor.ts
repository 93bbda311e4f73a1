import { type JobPool, Scratch, widthOf } from '../../kernels/job-pool.ts';
import type { Range } from '../../sum/delta.ts';
import { type TensorLayout, tensorSlices } from '../../sum/tensor-layout.ts';
import { batchesOf } from '../../support/batches.ts';
import type { SlicedTask } from '../../support/sliced-task.ts';
import { evenPruner } from '../pruners/magnitude.ts';
import { densityAt, PRUNE_FROM, PRUNE_TO, QUANTIZE_FROM } from '../schedule.ts';
import { compress, type TensorCompression } from './compress.ts';
import type { CompressionPlan } from './plan.ts';
import { codebookJob, refitJob, SAMPLE_FACTORS, sampleJob, thresholdsJob } from './refresh-jobs.ts';
import { TensorCompressor, type WeightSource } from './tensor-compressor.ts';

/** The pruner's thresholds come from about this many weights. */
const SAMPLED_WEIGHTS = 2 ** 20;
/** A codebook is fitted to about this many of a tensor's weights. */
const CODEBOOK_SAMPLE = 2 ** 16;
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
  readonly #pool: JobPool;
  readonly #samples: Scratch;
  #isMaskFinal = false;

  constructor(layout: TensorLayout, plan: CompressionPlan, source: WeightSource) {
    this.plan = plan;
    this.#layout = layout;
    this.#tensors = plan.tensors.map((tensor) => new TensorCompressor(tensor, plan, source));
    this.#pool = source.pool;
    this.#samples = new Scratch(source.pool);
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
    const { density, bits, codebook } = this.plan;
    const prunes = density < 1 && progress >= PRUNE_FROM && !(this.#isMaskFinal && progress >= MASK_FIXED_FROM);
    const quantizes = bits !== null && progress >= QUANTIZE_FROM;
    const fitsScales = quantizes && codebook === null;
    const thresholds = prunes ? yield* this.#thresholdsFor(densityAt(progress, density)) : null;
    if (prunes || fitsScales) yield* this.#refit(thresholds, fitsScales);
    if (prunes) this.#isMaskFinal = progress >= PRUNE_TO;
    if (quantizes && codebook !== null) yield* this.#fitCodebooks(codebook);
  }

  /** Undoes the quantization, and unless `keepsMasks` also the pruning. */
  relax(keepsMasks: boolean): void {
    this.#isMaskFinal &&= keepsMasks;
    for (const tensor of this.#tensors) {
      tensor.grid = tensor.codebook = null;
      if (!keepsMasks) tensor.mask = null;
    }
  }

  /** Compresses a chunk of the weights in place, on this thread. */
  compress(values: Float32Array, offset: number): void {
    for (const { tensor, low, high } of tensorSlices(this.#layout, { low: offset, high: offset + values.length }))
      compress(values.subarray(low - offset, high - offset), low - tensor.offset, this.compressionOf(tensor.name));
  }

  compressionOf(name: string): TensorCompression {
    const { mask = null, grid = null, codebook = null } = this.#byName.get(name) ?? {};
    return { mask, grid, codebook };
  }

  /** The mean size of a weight once the schedule has ended, without its position. */
  get bitsPerWeight(): number {
    const { tensors, density, bits } = this.plan;
    const share = tensors.reduce((sum, { size }) => sum + size, 0) / this.#layout.size;
    return share * density * (bits ?? 32) + (1 - share) * 32;
  }

  /** Returns the score from which each tensor's weights are kept. */
  *#thresholdsFor(density: number): SlicedTask<number[]> {
    const { pruner } = this.plan;
    if (pruner === null && density === this.plan.density) return this.#tensors.map(() => Number.POSITIVE_INFINITY);
    const every = Math.ceil(this.#tensors.reduce((sum, { tensor }) => sum + tensor.size, 0) / SAMPLED_WEIGHTS);
    const samples = yield* this.#sample(this.#tensors, () => every, SAMPLE_FACTORS.scores);
    // On the way to 2:4, the weights above the threshold are exempt from the pattern: first all, and finally none.
    const goal =
      pruner === null ? { pruner: evenPruner.name, density: 2 * density - 1 } : { pruner: pruner.name, density };
    let thresholds: number[] = [];
    yield* this.#pool.forEach([goal], thresholdsJob, {
      prepare: () => ({ ...goal, samples }),
      conclude: (found) => {
        thresholds = found;
      },
    });
    return thresholds;
  }

  #refit(thresholds: readonly number[] | null, fitsScales: boolean): SlicedTask {
    const parts = this.#tensors.flatMap((owner, k) =>
      owner.refitRanges.map((range) => ({ owner, range, threshold: thresholds?.[k] ?? null })),
    );
    return this.#pool.forEach(parts, refitJob, {
      prepare: ({ owner, range, threshold }) => owner.refitInput(range, threshold, fitsScales),
      conclude: (_, { owner, range }) => {
        if (fitsScales && range.high === owner.tensor.size) owner.useScales();
      },
    });
  }

  *#fitCodebooks({ quantizer, levels }: NonNullable<CompressionPlan['codebook']>): SlicedTask {
    const everyOf = (size: number) => Math.ceil((this.plan.density * size) / CODEBOOK_SAMPLE);
    for (const tensors of batchesOf(this.#tensors, widthOf(this.#pool))) {
      const samples = yield* this.#sample(tensors, everyOf, SAMPLE_FACTORS.kept);
      yield* this.#pool.forEach([...tensors.keys()], codebookJob, {
        prepare: (k) => ({ quantizer: quantizer.name, levels, sample: samples[k]! }),
        conclude: (codebook, k) => {
          tensors[k]!.codebook = codebook;
        },
      });
      yield;
    }
  }

  /** Returns about one in `everyOf(size)` weights of each tensor. The samples are valid until the next call. */
  *#sample(
    tensors: readonly TensorCompressor[],
    everyOf: (size: number) => number,
    factors: readonly [kept: number, pruned: number],
  ): SlicedTask<Float32Array[]> {
    const lengths = tensors.map(({ tensor: { size } }) => Math.ceil(size / everyOf(size)));
    const all = this.#samples.take(lengths.reduce((sum, length) => sum + length, 0));
    let end = 0;
    const samples = lengths.map((length) => all.subarray(end, (end += length)));
    const parts = tensors.flatMap((owner, k) => {
      const every = everyOf(owner.tensor.size);
      const intoOf = ({ low, high }: Range) => samples[k]!.subarray(low / every, Math.ceil(high / every));
      return owner.rangesOf(every).map((range) => ({ owner, range, every, into: intoOf(range) }));
    });
    yield* this.#pool.forEach(parts, sampleJob, {
      prepare: ({ owner, range, every, into }) => ({ ...owner.partIn(range), into, every, factors }),
    });
    return samples;
  }
}
