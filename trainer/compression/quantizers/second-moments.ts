import { addOuterProducts } from '../../../src/kernels/matrices.ts';

/** The multiply-add budget for one matrix. Vectors beyond this budget are ignored. */
const MAX_PRODUCTS = 2 ** 32;

/** Accumulates the outer products of many vectors: an unnormalized second-moment matrix. */
export class SecondMoments {
  /** The length of each vector. */
  readonly size: number;
  /** The row-major `size` x `size` matrix. Only the lower triangle is filled. */
  readonly sums: Float64Array;
  #vectorsLeft: number;

  constructor(size: number) {
    this.size = size;
    this.sums = new Float64Array(size ** 2);
    this.#vectorsLeft = Math.ceil(MAX_PRODUCTS / size ** 2);
  }

  /** Adds each row of `matrix` as one vector. */
  addRows(matrix: Float32Array): this {
    const rows = Math.min(this.#vectorsLeft, matrix.length / this.size);
    this.#vectorsLeft -= rows;
    addOuterProducts(this.sums, matrix.subarray(0, rows * this.size), this.size);
    return this;
  }

  addColumns(matrix: Float32Array): this {
    if (this.#vectorsLeft === 0) return this;
    const { size } = this;
    const columns = matrix.length / size;
    const transposed = new Float32Array(matrix.length);
    for (let row = 0; row < size; row++) {
      for (let column = 0; column < columns; column++)
        transposed[column * size + row] = matrix[row * columns + column]!;
    }
    return this.addRows(transposed);
  }
}
