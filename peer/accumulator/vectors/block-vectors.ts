import { combineRows, type Difference, energyOf, type Matrix, subtractRows } from '../../../src/kernels/matrices.ts';
import type { Range } from '../../../src/sum/delta.ts';
import { sameBits } from '../../../src/support/bytes.ts';

/** Views of a range of the dense vectors. A job carries them to its thread, and uses them through `BlockVectors`. */
export type VectorViews = Readonly<Record<'handedOut' | 'residual', Float32Array>>;

/** The operations of the learning rule on one block of the dense vectors. */
export class BlockVectors {
  readonly #handedOut: Float32Array;
  readonly #residual: Float32Array;

  constructor({ handedOut, residual }: VectorViews, { low, high }: Range) {
    this.#handedOut = handedOut.subarray(low, high);
    this.#residual = residual.subarray(low, high);
  }

  /** Whether the loop's weights are unchanged and the residual is zero. */
  isIdle(weights: Float32Array): boolean {
    const residual = this.#residual;
    return (
      sameBits(this.#handedOut, weights) &&
      residual[0] === 0 &&
      sameBits(residual.subarray(1), residual.subarray(0, -1))
    );
  }

  /** Returns `weights - the handed-out weights`, with zeros in the skipped rows. */
  changeTo(weights: Float32Array, columns: number, skipped: Float32Array): Difference {
    return subtractRows(this.#handedOut, weights, columns, skipped);
  }

  /** Replaces the handed-out weights. */
  keep(weights: Float32Array): void {
    this.#handedOut.set(weights);
  }

  residualEnergy(columns: number): number {
    return energyOf({ values: this.#residual, columns });
  }

  /** Sets each row to `factors @ (residual, change, dominant)`, and returns the energy in each row of the result. */
  addToResidual(change: Matrix, dominant: Matrix, factors: Matrix): Float32Array {
    return combineRows(this.#residual, change, dominant, factors);
  }
}
