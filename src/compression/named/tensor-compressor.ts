import { allocateFloats, type JobPool } from '../../kernels/job-pool.ts';
import type { Grid } from '../../kernels/levels.ts';
import { BLOCK } from '../../kernels/masks.ts';
import { chunksOf, type Range } from '../../sum/delta.ts';
import { largestInteger } from '../quantizers/group-wise.ts';
import type { TensorCompression } from './compress.ts';
import { inputChannels, scaleGroups } from './geometry.ts';
import type { CompressionPlan, PlannedTensor } from './plan.ts';
import type { MaskedPart, RefitInput, WeightTerms } from './refresh-jobs.ts';

/** A job covers about this many weights. */
const JOB_WEIGHTS = 2 ** 20;

export interface WeightSource {
  readonly pool: JobPool;
  /** Returns the uncompressed weights in a range of the model. */
  readonly termsOf: (range: Range) => WeightTerms;
}

/** Holds the mask and the quantization levels of one tensor, in one byte per weight and four per group. */
export class TensorCompressor implements TensorCompression {
  readonly tensor: PlannedTensor;
  mask: Uint8Array | null = null;
  grid: Grid | null = null;
  codebook: Float32Array | null = null;
  readonly #plan: CompressionPlan;
  readonly #source: WeightSource;
  /** The grid that jobs write. It is in force only once all of its scales have been fitted. */
  #fitted: Grid | null = null;

  constructor(tensor: PlannedTensor, plan: CompressionPlan, source: WeightSource) {
    this.tensor = tensor;
    this.#plan = plan;
    this.#source = source;
  }

  /** Splits the tensor's entries into ranges for jobs. Each begins at a multiple of `unit`. */
  rangesOf(unit: number): Range[] {
    return chunksOf({ low: 0, high: this.tensor.size }, unit * Math.ceil(JOB_WEIGHTS / unit));
  }

  /** The ranges for `refitInput`, which have whole groups and whole blocks of 2:4 sparsity. */
  get refitRanges(): Range[] {
    const { groupSize } = this.tensor;
    const group = groupSize === null ? 1 : groupSize * scaleGroups(this.tensor, groupSize).stride;
    const block = this.#plan.pruner === null ? BLOCK * inputChannels(this.tensor).stride : 1;
    return this.rangesOf(leastCommonMultiple(group, block));
  }

  partIn({ low, high }: Range): MaskedPart {
    const { offset } = this.tensor;
    const weights = this.#source.termsOf({ low: offset + low, high: offset + high });
    return { weights, mask: this.mask?.subarray(low, high) ?? null };
  }

  /** @param threshold Null to leave the mask as it is. */
  refitInput(range: Range, threshold: number | null, fitsScales: boolean): RefitInput {
    const { size, precision } = this.tensor;
    const stride = this.#plan.pruner === null ? inputChannels(this.tensor).stride : null;
    if (threshold !== null) this.mask ??= new Uint8Array(this.#source.pool.allocate(size)).fill(1);
    const input = { ...this.partIn(range), pruning: threshold === null ? null : { threshold, stride } };
    if (!fitsScales) return { ...input, scaling: null };
    const { groups, scales } = (this.#fitted ??= this.#createGrid());
    const ofRange = scales.subarray(range.low / groups.size, range.high / groups.size);
    return { ...input, scaling: { groups, scales: ofRange, bits: this.#plan.bits!, precision } };
  }

  /** Call once the jobs of all ranges have fitted their scales. */
  useScales(): void {
    this.grid = this.#fitted;
  }

  #createGrid(): Grid {
    const groups = scaleGroups(this.tensor, this.tensor.groupSize!);
    const scales = allocateFloats(this.#source.pool, this.tensor.size / groups.size);
    return { groups, scales, limit: largestInteger(this.#plan.bits!) };
  }
}

function leastCommonMultiple(a: number, b: number): number {
  let [divisor, rest] = [a, b];
  while (rest > 0) [divisor, rest] = [rest, divisor % rest];
  return (a / divisor) * b;
}
