import { partitionRange } from '../../../src/sum/delta.ts';
import { type TensorLayout, tensorIndexAt, tensorSlices } from '../../../src/sum/tensor-layout.ts';
import type { SlicedTask } from '../../../src/support/sliced-task.ts';
import type { Replica } from '../../replica/replica.ts';

/** The block size of the dense codec, in which a block of zeros costs next to nothing. */
const BLOCK = 64;

/** What a partition of the residual holds. */
export interface SurveyedPartition {
  readonly index: number;
  /** The number of entries in blocks that are not all zeros, and in tensors that are not. */
  readonly blockEntries: number;
  readonly tensorEntries: number;
}

export interface ResidualSurvey {
  /**
   * How much of the replica's change since the start is still in the residual, by L2 norm. Every tensor that has changed
   * counts alike, so that a small head is not lost beside a large body.
   */
  readonly unpublished: number;
  /** The L2 norm of the whole residual. */
  readonly norm: number;
  /** The partitions that have anything to publish. */
  readonly partitions: readonly SurveyedPartition[];
}

export interface SurveyInit {
  readonly layout: TensorLayout;
  readonly partitions: number;
  /** Returns the fraction of the replica's unpublished change to a tensor that the residual holds. */
  readonly shareOf: (tensor: number) => number;
}

/** Measures what is left in the residual. */
export function* surveyResidual(replica: Replica, init: SurveyInit): SlicedTask<ResidualSurvey> {
  const { layout, shareOf } = init;
  const squares = layout.tensors.map(() => ({ residual: 0, sum: 0 }));
  const partitions: SurveyedPartition[] = [];
  for (let index = 0; index < init.partitions; index++) {
    const partition = { index, blockEntries: 0, tensorEntries: 0 };
    for (const { low, high } of tensorSlices(layout, partitionRange(index, init.partitions, layout.size))) {
      const slice = surveySlice(replica, low, high);
      const total = squares[tensorIndexAt(layout, low)]!;
      total.residual += slice.residual;
      total.sum += slice.sum;
      partition.blockEntries += slice.blockEntries;
      if (slice.blockEntries > 0) partition.tensorEntries += high - low;
    }
    if (partition.blockEntries > 0) partitions.push(partition);
    yield;
  }
  const fractions = squares.flatMap(({ residual, sum }, tensor) => {
    const left = Math.sqrt(residual) / shareOf(tensor);
    return left + sum === 0 ? [] : left / (left + replica.unit * Math.sqrt(sum));
  });
  const meanSquare = fractions.reduce((total, each) => total + each ** 2, 0) / Math.max(1, fractions.length);
  const norm = Math.sqrt(squares.reduce((total, { residual }) => total + residual, 0));
  return { unpublished: Math.sqrt(meanSquare), norm, partitions };
}

/** Returns the sums of squares, and the entries in blocks that hold more than the shared sum's rounding error. */
function surveySlice({ residual, sum: { values }, unit }: Replica, low: number, high: number) {
  const slice = { residual: 0, sum: 0, blockEntries: 0 };
  for (let start = low; start < high; start += BLOCK) {
    const end = Math.min(high, start + BLOCK);
    let block = 0;
    let sum = 0;
    for (let at = start; at < end; at++) {
      block += residual[at]! * residual[at]!;
      sum += values[at]! * values[at]!;
    }
    slice.sum += sum;
    if (block <= (end - start) * (unit / 2) ** 2) continue;
    slice.residual += block;
    slice.blockEntries += end - start;
  }
  return slice;
}
