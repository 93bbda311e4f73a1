import { surveyBlocks } from '../../../src/kernels/blockwise.ts';
import { l1Distance, l1Norm } from '../../../src/kernels/elementwise.ts';
import type { Job, JobPool } from '../../../src/kernels/job-pool.ts';
import { type Delta, partitionRange, type Range } from '../../../src/sum/delta.ts';
import { type TensorLayout, tensorIndexAt, tensorSlices } from '../../../src/sum/tensor-layout.ts';
import type { SlicedTask } from '../../../src/support/sliced-task.ts';
import type { Accumulator } from './accumulator.ts';

export const surveyJob: Job<Parameters<typeof surveyBlocks>[0][], ReturnType<typeof surveyBlocks>[]> = {
  name: 'survey',
  run: (slices) => slices.map(surveyBlocks),
};

/** How much of one partition of the residual is left to publish. */
export interface SurveyedPartition {
  readonly index: number;
  /** The number of entries in changed blocks. A block counts as changed if its residual exceeds rounding error. */
  readonly blockEntries: number;
  /** The total size of this partition's tensor slices that contain a changed block. */
  readonly tensorEntries: number;
}

export interface ResidualSurvey {
  /**
   * The fraction of the replica's total change that is still unpublished, by L2 norm. It is computed per changed
   * tensor, and then averaged (root mean square), so that a large backbone does not hide a small head.
   */
  readonly unpublished: number;
  /** The L2 norm of the whole residual. */
  readonly norm: number;
  /** The partitions that have anything to publish. */
  readonly partitions: readonly SurveyedPartition[];
}

export interface SurveyInit {
  readonly layout: TensorLayout;
  readonly pool: JobPool;
  readonly partitions: number;
  /**
   * Returns the fraction of a tensor's unpublished change that the last sync put in the residual. The fraction is below
   * 1 if the change is averaged across peers.
   */
  readonly shareOf: (tensor: number) => number;
}

/** Measures what is left in the residual. */
export function* surveyResidual(accumulator: Accumulator, init: SurveyInit): SlicedTask<ResidualSurvey> {
  const { layout, pool, shareOf } = init;
  const { residual, sum, unit } = accumulator;
  const squares = layout.tensors.map(() => ({ residual: 0, sum: 0 }));
  const partitions: SurveyedPartition[] = [];
  const indices = Array.from({ length: init.partitions }, (_, index) => index);
  const slicesOf = (index: number) => [...tensorSlices(layout, partitionRange(index, init.partitions, layout.size))];
  yield* pool.forEach(indices, surveyJob, {
    prepare: (index) =>
      slicesOf(index).map(({ low, high }) => ({
        residual: residual.subarray(low, high),
        sum: sum.values.subarray(low, high),
        unit,
      })),
    conclude: (slices, index) => {
      const partition = { index, blockEntries: 0, tensorEntries: 0 };
      for (const [k, { low, high }] of slicesOf(index).entries()) {
        const slice = slices[k]!;
        const total = squares[tensorIndexAt(layout, low)]!;
        total.residual += slice.residual;
        total.sum += slice.sum;
        partition.blockEntries += slice.blockEntries;
        if (slice.blockEntries > 0) partition.tensorEntries += high - low;
      }
      if (partition.blockEntries > 0) partitions.push(partition);
    },
  });
  const fractions = squares.flatMap(({ residual, sum }, tensor) => {
    const left = Math.sqrt(residual) / shareOf(tensor);
    return left + sum === 0 ? [] : left / (left + unit * Math.sqrt(sum));
  });
  const meanSquare = fractions.reduce((total, each) => total + each ** 2, 0) / Math.max(1, fractions.length);
  const norm = Math.sqrt(squares.reduce((total, { residual }) => total + residual, 0));
  return { unpublished: Math.sqrt(meanSquare), norm, partitions };
}

/** Returns the L1 norm of a range of the residual before and after publishing `delta`. */
export function massAround(
  { residual, unit }: Accumulator,
  { low, high }: Range,
  delta: Delta,
  mask: Uint8Array | null,
): Record<'before' | 'after', number> {
  const before = mass(residual, low, high, mask);
  // A sparse update uses one magnitude per tensor, so subtracting its L1 norm only approximates what remains.
  const after =
    delta.positions === null
      ? l1Distance(residual.subarray(delta.offset), delta.values, unit)
      : Math.max(0, before - unit * delta.values.reduce((sum, value) => sum + Math.abs(value), 0));
  return { before, after };
}

/** Returns the L1 norm of `values` from `low` up to `high`. Skips pruned entries, because they are never published. */
export function mass(values: Float32Array, low: number, high: number, mask: Uint8Array | null = null): number {
  if (mask === null) return l1Norm(values.subarray(low, high));
  let total = 0;
  for (let i = low; i < high; i++) if (mask[i] !== 0) total += Math.abs(values[i]!);
  return total;
}
