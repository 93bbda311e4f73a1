import { matmul, transpose } from '../../../src/kernels/matrices.ts';
import { withWorkspace } from '../../../src/kernels/workspace.ts';
import { countProgress } from '../../../src/support/progress.ts';
import { type Band, planRounding, TILE } from './rounding-plan.ts';
import type { SecondMoments } from './second-moments.ts';

/** Quantizes the weight at index `place`, given its error-compensated value. */
export type Round = (value: number, place: number) => number;

/**
 * Rounds a weight matrix while minimizing the change in loss. Each rounding error is compensated by adjusting the
 * weights of correlated inputs (Frantar et al., GPTQ, ICLR 2023, section 3) and of outputs with correlated gradients
 * (Tseng, Sun and De Sa, Model-Preserving Adaptive Rounding, 2025).
 */
export class CompensatedRounding {
  readonly #rows: readonly Band[];
  readonly #columns: readonly Band[];

  /** Each argument holds the second moments of one dimension, or only the dimension's size if they are unavailable. */
  constructor(inputs: SecondMoments | number, outputs: SecondMoments | number) {
    this.#rows = planRounding(inputs);
    this.#columns = planRounding(outputs);
  }

  /** Rounds `kernel` in place, calling `round` once per entry. */
  round(kernel: Float32Array, round: Round): void {
    using progress = countProgress('rounding the weights', 'weight', kernel.length);
    const [height, width] = [sizeOf(this.#rows), sizeOf(this.#columns)];
    // For each band of columns, a row per row of the kernel: how far the rounded weights are from the original ones.
    const rowErrors = this.#columns.map(() => new Float32Array(height * TILE));
    // For the current band of rows, a row per column: how far they are from the weights that the earlier rows want.
    const columnErrors = new Float32Array(width * TILE);
    for (const rows of this.#rows) {
      for (const [index, columns] of this.#columns.entries()) {
        const errors = { ofRows: rowErrors[index]!, ofColumns: columnErrors };
        withWorkspace(() => roundTile({ kernel, width, rows, columns }, errors, round));
      }
      progress.advance(rows.indices.length * width);
    }
  }
}

interface Tile {
  readonly kernel: Float32Array;
  /** The number of columns of the kernel. */
  readonly width: number;
  readonly rows: Band;
  readonly columns: Band;
}

/** Rounds a tile, given the errors of the tiles above it and to its left, and appends its own errors to those. */
function roundTile(
  { kernel, width, rows, columns }: Tile,
  { ofRows, ofColumns }: { readonly ofRows: Float32Array; readonly ofColumns: Float32Array },
  round: Round,
): void {
  const fromRows = inherited(rows, ofRows);
  const fromColumns = inherited(columns, ofColumns);
  for (let row = 0; row < rows.indices.length; row++) {
    for (let column = 0; column < columns.indices.length; column++) {
      const place = rows.indices[row]! * width + columns.indices[column]!;
      const wanted = kernel[place]! + fromRows[row * TILE + column]! + withinBand(rows, ofRows, row, column);
      const taken = fromColumns[column * TILE + row]! + withinBand(columns, ofColumns, column, row);
      const value = round(wanted + taken, place);
      ofRows[(rows.first + row) * TILE + column] = kernel[place]! - value;
      ofColumns[(columns.first + column) * TILE + row] = wanted - value;
      kernel[place] = value;
    }
  }
}

const NO_ERRORS = new Float32Array(TILE * TILE);

/** Returns what a tile takes over from the earlier bands of one dimension, with a row for each index of this band. */
function inherited({ first, shares }: Band, errors: Float32Array): Float32Array {
  if (shares === null || first === 0) return NO_ERRORS;
  const earlier = (values: Float32Array) => ({ values: values.subarray(0, first * TILE), rows: first, columns: TILE });
  return matmul(transpose(earlier(shares)), earlier(errors)).values;
}

/** Returns what one entry takes over from the earlier indices of its own band. */
function withinBand({ first, shares }: Band, errors: Float32Array, along: number, across: number): number {
  if (shares === null) return 0;
  let sum = 0;
  for (let at = first * TILE; at < (first + along) * TILE; at += TILE)
    sum += shares[at + along]! * errors[at + across]!;
  return sum;
}

function sizeOf(bands: readonly Band[]): number {
  return bands.reduce((size, { indices }) => size + indices.length, 0);
}
