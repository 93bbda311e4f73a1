import { factorsLength, type LowRankFactors, type Sides, sidesOf } from '../../../protocols/variates/messages.ts';
import { addScaled, addWhereNonzero, fadeAndAdd } from '../../../src/kernels/elementwise.ts';
import { empty, type Matrix, matmul, transpose } from '../../../src/kernels/matrices.ts';
import { withWorkspace } from '../../../src/kernels/workspace.ts';
import type { TensorLayout } from '../../../src/sum/tensor-layout.ts';
import type { Random } from '../../../src/support/random.ts';
import { BLOCK_ENTRIES, MAX_SIDE } from '../rule/blocks.ts';
import { whitenRows } from '../rule/dominant-part.ts';
import { byTensor } from './factors.ts';

/** The weight of the latest gradient in the running mean. */
export const MEAN_RATE = 0.1;
const POWER_ITERATIONS = 2;

/**
 * Tracks the running mean of a flattened gradient, computes low-rank factors of that mean, and adds the correction to
 * each gradient. `ControlVariates` chooses the ranks and the correction.
 */
export class GradientCorrector {
  readonly #layout: TensorLayout;
  readonly #sides: readonly Sides[];
  readonly #random: Random;
  isTracking = false;
  #mean: Float32Array | null = null;
  #correction: Float32Array | null = null;

  constructor(layout: TensorLayout, random: Random) {
    this.#layout = layout;
    this.#sides = sidesOf(layout);
    this.#random = random;
  }

  /**
   * Updates the running mean with `scale * gradient`, and then adds `correction / scale` to `gradient` in place.
   * Entries that are zero stay zero, because they may be masked.
   */
  correct(gradient: Float32Array, scale: number): void {
    if (this.#mean !== null) fadeAndAdd(this.#mean, gradient, 1 - MEAN_RATE, MEAN_RATE * scale);
    else if (this.isTracking) this.#mean = gradient.map((value) => scale * value);
    if (this.#correction !== null) addWhereNonzero(gradient, this.#correction, scale);
  }

  get correction(): Float32Array | null {
    return this.#correction;
  }

  reset(): void {
    this.#mean = null;
  }

  /**
   * Returns low-rank factors of the mean gradient, or zeros if no gradient has been recorded yet. Also sets
   * `isTracking` to whether any rank is above 0.
   */
  factorize(ranks: readonly number[], recorded = this.#mean): LowRankFactors {
    this.isTracking = ranks.some(Boolean);
    if (!this.isTracking) this.reset();
    const factors = { ranks, values: new Float32Array(factorsLength(ranks, this.#sides)) };
    if (recorded !== null)
      for (const [mean, vectors] of this.#tensors(recorded, factors))
        withWorkspace(() => approximate(mean, vectors, this.#random));
    return factors;
  }

  setCorrection(factors: LowRankFactors): void {
    this.#correction =
      factors.values.length === 0 ? null : (this.#correction?.fill(0) ?? new Float32Array(this.#layout.size));
    if (this.#correction === null) return;
    for (const [correction, vectors] of this.#tensors(this.#correction, factors))
      for (const [, some] of stripsOf(vectors)) withWorkspace(() => addOuterProducts(correction, some));
  }

  /**
   * Yields each tensor as a matrix, together with its factors. Each row of the factors holds a left vector followed by
   * a right vector. Skips tensors of rank 0, and tensors with a side longer than `MAX_SIDE`.
   */
  *#tensors(flat: Float32Array, factors: LowRankFactors): Generator<[Matrix, Matrix]> {
    for (const [tensor, values] of byTensor(factors, this.#sides).entries()) {
      const { offset, size } = this.#layout.tensors[tensor]!;
      const { rows, columns } = this.#sides[tensor]!;
      if (values.length === 0 || Math.max(rows, columns) > MAX_SIDE) continue;
      yield [
        { values: flat.subarray(offset, offset + size), rows, columns },
        { values, rows: factors.ranks[tensor]!, columns: rows + columns },
      ];
    }
  }
}

/** Writes a low-rank approximation of a matrix to `vectors`, by randomized subspace iteration. */
function approximate(matrix: Matrix, vectors: Matrix, random: Random): void {
  const [left, right] = [empty(vectors.rows, matrix.rows), empty(vectors.rows, matrix.columns)];
  for (let k = 0; k < right.values.length; k++) right.values[k] = random.uniform() - 0.5;
  for (let iteration = 0; iteration < POWER_ITERATIONS; iteration++) {
    orthonormalizeRows(right);
    for (const [first, strip] of stripsOf(matrix))
      withWorkspace(() => setColumns(left, first, matmul(right, transpose(strip))));
    orthonormalizeRows(left);
    right.values.fill(0);
    for (const [first, strip] of stripsOf(matrix))
      withWorkspace(() => addScaled(right.values, matmul(columnsOf(left, first, strip.rows), strip).values, 1));
  }
  setColumns(vectors, 0, left);
  setColumns(vectors, matrix.rows, right);
}

function addOuterProducts(into: Matrix, vectors: Matrix): void {
  const right = columnsOf(vectors, into.rows, into.columns);
  for (const [first, strip] of stripsOf(into))
    withWorkspace(() =>
      addScaled(strip.values, matmul(transpose(columnsOf(vectors, first, strip.rows)), right).values, 1),
    );
}

function orthonormalizeRows(matrix: Matrix): void {
  withWorkspace(() => matrix.values.set(whitenRows(matrix, 0).values));
}

/**
 * Splits a matrix into strips of rows that fit in the kernels' workspace. Yields the index of each strip's first row,
 * and the strip.
 */
function* stripsOf({ values, rows, columns }: Matrix): Generator<[number, Matrix]> {
  const height = Math.floor(BLOCK_ENTRIES / columns);
  for (let first = 0; first < rows; first += height) {
    const strip = values.subarray(first * columns, (first + height) * columns);
    yield [first, { values: strip, rows: strip.length / columns, columns }];
  }
}

function columnsOf({ values, rows, columns }: Matrix, first: number, count: number): Matrix {
  const part = empty(rows, count);
  for (let row = 0; row < rows; row++)
    part.values.set(values.subarray(row * columns + first, row * columns + first + count), row * count);
  return part;
}

function setColumns(into: Matrix, first: number, { values, rows, columns }: Matrix): void {
  for (let row = 0; row < rows; row++)
    into.values.set(values.subarray(row * columns, (row + 1) * columns), row * into.columns + first);
}
