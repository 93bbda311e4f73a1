import { entriesBefore, extentOf } from '../../src/codecs/gaps.ts';
import { addDenseRowMagnitudes, addRowMagnitudes } from '../../src/kernels/vectors.ts';
import type { Delta, Range } from '../../src/sum/delta.ts';

/** A range of the model, viewed as rows of equal length. */
export interface RowGrid extends Range {
  readonly columns: number;
}

/** The sum of an update's absolute values in each of some consecutive rows, and their mean per entry. */
export interface RowMagnitudes {
  readonly firstRow: number;
  readonly sums: Float32Array;
  readonly mean: number;
}

export interface MeasuredDelta extends Delta {
  /** The row magnitudes of each tensor that the delta spans, if a job has already computed them. */
  readonly rows?: readonly RowMagnitudes[];
}

/** Adds a delta's absolute values to the per-row `sums`. Returns their mean within the grid, or 0 if there are none. */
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

/** Like `addMagnitudes`, but returns new sums, because parallel jobs for adjacent updates may share a row. */
export function rowMagnitudesOf(delta: Delta, grid: RowGrid): RowMagnitudes {
  const extent = extentOf(delta);
  const firstRow = Math.floor(Math.max(0, extent.low - grid.low) / grid.columns);
  const low = grid.low + firstRow * grid.columns;
  const sums = new Float32Array(Math.ceil((Math.min(extent.high, grid.high) - low) / grid.columns));
  return { firstRow, sums, mean: addMagnitudes(sums, delta, { ...grid, low }) };
}
