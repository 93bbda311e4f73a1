/** The arithmetic that fits masks and levels to the weights, as jobs for the pool. */
import { addScaled, roundTo, sharedWeights } from '../../kernels/elementwise.ts';
import type { Job } from '../../kernels/job-pool.ts';
import { type Groups, measureGroups } from '../../kernels/levels.ts';
import { releasePages } from '../../kernels/mapped-memory.ts';
import { applyMask, BLOCK, keepFrom, keepTwoOfFour, toScores } from '../../kernels/masks.ts';
import { magnitudePruners } from '../pruners/magnitude.ts';
import { createQuantizers } from '../quantizers/built-in.ts';
import { toScales } from '../quantizers/group-wise.ts';
import { toHalfCodebook } from '../quantizers/quantizer.ts';
import { PRUNE_BELOW, RESTORE_ABOVE } from '../schedule.ts';

/** The factor on the score of a kept weight, which gives the mask the built-in trainer's hysteresis. */
const KEPT_BONUS = RESTORE_ABOVE / PRUNE_BELOW;
/** The weights and scores of this many entries stay in the cache from one kernel to the next. */
const STRIP = 2 ** 16;

/** Consecutive uncompressed weights, which are `start + sum * unit + residual`. */
export interface WeightTerms {
  readonly start: Float32Array;
  readonly sum: Int32Array;
  readonly unit: number;
  readonly residual: Float32Array | null;
}

/** A part of one tensor, with its part of the mask. */
export interface MaskedPart {
  readonly weights: WeightTerms;
  readonly mask: Uint8Array | null;
}

interface SampleInput extends MaskedPart {
  /** Gets one of `every` weights. */
  readonly into: Float32Array;
  readonly every: number;
  /** The factors on a kept and on a pruned weight. */
  readonly factors: readonly [kept: number, pruned: number];
}

/** The factors that make a sample's magnitudes its scores, and those that leave only the kept weights. */
export const SAMPLE_FACTORS = { scores: [KEPT_BONUS, 1], kept: [1, 0] } as const;

export const sampleJob: Job<SampleInput, void> = {
  name: 'sample',
  run({ weights: { start, sum, unit, residual }, mask, into, every, factors }) {
    for (let k = 0; k < into.length; k++) {
      // The position in each stretch of `every` entries varies, because a fixed stride could stay in one column.
      const at = Math.min(start.length - 1, k * every + ((Math.imul(k, 0x9e3779b1) >>> 8) % every));
      const weight = start[at]! + sum[at]! * unit + (residual === null ? 0 : residual[at]!);
      into[k] = weight * factors[mask === null ? 0 : 1 - mask[at]!]!;
    }
    releasePages(start);
  },
};

export const thresholdsJob: Job<{ pruner: string; samples: readonly Float32Array[]; density: number }, number[]> = {
  name: 'thresholds',
  run: ({ pruner, samples, density }) =>
    magnitudePruners.find(({ name }) => name === pruner)!.thresholds(samples, density),
};

/** Fits a codebook to the values of a sample that are not zero. */
export const codebookJob: Job<{ quantizer: string; levels: number; sample: Float32Array }, Float32Array> = {
  name: 'codebook',
  run({ quantizer, levels, sample }) {
    const kept = sample.filter((value) => value !== 0);
    if (kept.length === 0) return Float32Array.of(0);
    return toHalfCodebook(createQuantizers().get(quantizer)!.codebook(kept, levels));
  },
};

/** A weight is kept if it scores at least the `threshold`. With a `stride`, so are those that 2:4 sparsity keeps. */
export interface Pruning {
  readonly threshold: number;
  /** See `keepTwoOfFour`. */
  readonly stride: number | null;
}

/** The part has whole groups, and whole blocks of 2:4 sparsity. */
export interface RefitInput extends MaskedPart {
  /** Null to leave the mask as it is. */
  readonly pruning: Pruning | null;
  /** If set, the job writes the scales of the part's groups. */
  readonly scaling: {
    readonly scales: Float32Array;
    readonly groups: Groups;
    readonly bits: number;
    readonly precision: string;
  } | null;
}

/** Updates the mask, and fits the scales to the weights that it keeps. */
export const refitJob: Job<RefitInput, void> = {
  name: 'refit',
  run({ weights, mask, pruning, scaling }) {
    const { length } = weights.start;
    const span = BLOCK * (pruning?.stride ?? 1);
    const strip = span * Math.ceil(STRIP / span);
    const [buffer, scores] = scratchOf(Math.min(strip, length));
    scaling?.scales.fill(0);
    for (let low = 0; low < length; low += strip) {
      const values = readWeights(weights, low, buffer.subarray(0, length - low));
      const kept = mask?.subarray(low, low + values.length) ?? null;
      if (pruning !== null) prune(values, kept!, pruning, scores.subarray(0, values.length));
      if (scaling === null) continue;
      if (kept !== null) applyMask(values, kept);
      measureGroups(values, low, scaling.groups, scaling.scales);
    }
    releasePages(weights.start);
    if (scaling === null) return;
    toScales(scaling.scales, scaling.bits);
    if (scaling.precision === 'float16') roundTo(scaling.precision, scaling.scales);
  },
};

let scratch = new Float32Array(0);

/** Returns two vectors, which are valid until the next call. Fresh memory would cost page faults. */
function scratchOf(length: number): [Float32Array, Float32Array] {
  if (scratch.length < 2 * length) scratch = new Float32Array(2 * length);
  return [scratch.subarray(0, length), scratch.subarray(length, 2 * length)];
}

function readWeights({ start, sum, unit, residual }: WeightTerms, low: number, into: Float32Array): Float32Array {
  into.set(start.subarray(low, low + into.length));
  sharedWeights(into, sum.subarray(low), unit);
  if (residual !== null) addScaled(into, residual.subarray(low), 1);
  return into;
}

function prune(values: Float32Array, mask: Uint8Array, { threshold, stride }: Pruning, scores: Float32Array): void {
  toScores(scores, values, mask, KEPT_BONUS);
  if (stride === null) mask.fill(0);
  else keepTwoOfFour(scores, stride, mask);
  keepFrom(scores, threshold, mask);
}
