import { entriesBefore, extentOf } from '../../../src/codecs/gaps.ts';
import { addDenseRowMagnitudes, addRowMagnitudes } from '../../../src/compute/simd/vectors.ts';
import type { Delta, Range } from '../../../src/sum/delta.ts';

/** A range of the model as rows of equal length. */
export interface RowGrid extends Range {
  readonly columns: number;
}

/** The sum of an update's magnitudes in consecutive rows, and the mean magnitude of an entry. */
export interface RowMagnitudes {
  readonly firstRow: number;
  readonly sums: Float32Array;
  readonly mean: number;
}

export interface MeasuredDelta extends Delta {
  /** One for each tensor in the delta's extent, if a job has measured them. */
  readonly rows?: readonly RowMagnitudes[];
}

/** Adds the magnitudes of a delta to a sum for each row. Returns the mean magnitude of its entries there, or 0. */
export function addMagnitudes(sums: Float32Array, delta: Delta, { low, high, columns }: RowGrid): number {
  const { positions, offset, values } = delta;
  const [first, end] = [entriesBefore(delta, low), entriesBefore(delta, high)];
  const part = values.subarray(first, end);
  const total =
    positions === null
      ? addDenseRowMagnitudes(sums, columns, part, offset - low + first)
      : addRowMagnitudes(sums, columns, { positions: positions.subarray(first, end), values: part }, offset - low);
  return total && total / (end - first);
}

/** Like `addMagnitudes`, for a job. Neighboring updates share a row, so their jobs cannot add to the same sums. */
export function rowMagnitudesOf(delta: Delta, grid: RowGrid): RowMagnitudes {
  const extent = extentOf(delta);
  const firstRow = Math.floor(Math.max(0, extent.low - grid.low) / grid.columns);
  const low = grid.low + firstRow * grid.columns;
  const sums = new Float32Array(Math.ceil((Math.min(extent.high, grid.high) - low) / grid.columns));
  return { firstRow, sums, mean: addMagnitudes(sums, delta, { ...grid, low }) };
}
