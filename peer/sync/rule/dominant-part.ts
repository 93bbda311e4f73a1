import { addScaled } from '../../../src/kernels/elementwise.ts';
import {
  addRows,
  type Difference,
  empty,
  energyOf,
  int16Matmul,
  type Matrix,
  maskRows,
  matmul,
  matrixOf,
  sumOf,
  transpose,
} from '../../../src/kernels/matrices.ts';
import { mixedBits } from '../../../src/support/random.ts';

/** The number of damped directions is `perSide * sqrt(block size)`, clamped between `least` and `most`. */
const RANK = { least: 16, most: 32, perSide: 1 / 16 };
/** A block with fewer rows than this is pooled with the preceding blocks of its matrix. See `pooledSpectrum`. */
const POOLED_ROWS = 64;
/** The relative rounding error of a Gram matrix in float32. */
const EPSILON = 1e-5;

export interface DominantPartOptions {
  /** A direction counts as half dominant if its energy is this multiple of the mean energy. */
  readonly knee: number;
  /** Rows of a recent gradient (Muon's momentum). If set, the directions come from these rows instead of the change. */
  readonly gradient: Matrix | null;
  /** Seeds the random projection. */
  readonly seed: number;
  /** If set, a block with few rows is pooled with the preceding blocks of its matrix. */
  readonly pooled?: PooledBlocks | null;
}

/** A summary of the latest blocks of a matrix. */
export interface PooledBlocks {
  /** Their low-rank factor, scaled to a total energy of 1. It is all zeros before the first block. */
  readonly factor: Float32Array;
  /** The number of rows in the whole matrix. */
  readonly rows: number;
}

/** Describes a matrix by its top singular directions. */
interface Spectrum {
  /** Has few rows, and about the same top singular values and right singular vectors as the matrix. */
  readonly factor: Matrix;
  /** The total energy and the number of rows of the matrix. */
  readonly energy: number;
  readonly rows: number;
}

/** Returns the length of `PooledBlocks.factor`. It is 0 for a wide matrix, whose blocks are never pooled. */
export function pooledLength(columns: number): number {
  return RANK.perSide * Math.sqrt(POOLED_ROWS * columns) <= RANK.least ? RANK.least * columns : 0;
}

/**
 * Returns the part of a change that lies in its top singular directions. A direction with energy `e` (its squared
 * singular value) is weighted by `e / (e + knee * meanEnergy)`, where
 * `meanEnergy = total energy / max(32, min(rows, columns))`. Uses one step of randomized subspace iteration.
 */
export function dominantPart(
  { change, energies }: Pick<Difference, 'change' | 'energies'>,
  { knee, gradient, seed, pooled }: DominantPartOptions,
): Matrix {
  const energy = gradient ? energyOf(gradient) : sumOf(energies);
  // Treat the whole change as dominant if its energy is so extreme that the Gram matrices would underflow or overflow.
  if (!(energy > 2 ** -80 && energy < 2 ** 80)) return change;
  // Pool only a small block. A tensor's large blocks run in parallel jobs, which must not share `pooled`.
  const spectrum: Spectrum =
    pooled && !gradient && rankOf(change) <= RANK.least
      ? pooledSpectrum(change, energy, pooled, seed)
      : { factor: gradient ?? lowRankFactor(change, rankOf(change), seed), energy, rows: change.rows };
  const meanEnergy = spectrum.energy / Math.max(RANK.most, Math.min(spectrum.rows, change.columns));
  // Up to a rotation, `directions` is `sqrt(damping) * V.T`, so `dominant` is `change @ V * damping @ V.T`.
  const directions = whitenRows(spectrum.factor, knee * meanEnergy);
  const multiply = productFor(change);
  const dominant = multiply(multiply(change, transpose(directions)), directions);
  // Zero the result wherever the change is zero. A projection is dense, and would move entries that the loop has
  // masked.
  maskRows(dominant, change);
  return dominant;
}

/**
 * Returns the spectrum of a block together with the preceding blocks, and updates `pooled`. The top directions of only
 * a few rows are mostly noise, but all rows of a layer share the directions of that layer's inputs.
 */
function pooledSpectrum(change: Matrix, ownEnergy: number, pooled: PooledBlocks, seed: number): Spectrum {
  const { columns } = change;
  const isFirst = energyOf({ values: pooled.factor, columns }) === 0;
  const rows = isFirst ? change.rows : Math.max(change.rows, Math.min(POOLED_ROWS, pooled.rows));
  // Give the earlier rows the same mean energy as the block's rows, so that their scale does not matter.
  const energy = (ownEnergy * rows) / change.rows;
  let sample = change;
  if (rows > change.rows) {
    sample = empty(change.rows + RANK.least, columns);
    sample.values.set(change.values);
    addScaled(sample.values.subarray(change.values.length).fill(0), pooled.factor, Math.sqrt(energy - ownEnergy));
  }
  const factor = lowRankFactor(sample, rankOf(change), seed);
  addScaled(pooled.factor.fill(0).subarray(0, factor.values.length), factor.values, 1 / Math.sqrt(energy));
  return { factor, energy, rows };
}

/**
 * Returns `int16Matmul` if the block has the highest rank, where int16 saves the most time, and `matmul` otherwise. Do
 * not use the result for Gram matrices, which need float32.
 */
function productFor(block: Matrix): typeof int16Matmul {
  return rankOf(block) === RANK.most ? int16Matmul : matmul;
}

function rankOf({ values, columns }: Matrix): number {
  const rank = Math.round(RANK.perSide * Math.sqrt(values.length));
  return Math.min(columns, RANK.most, Math.max(RANK.least, rank));
}

function lowRankFactor(matrix: Matrix, rank: number, seed: number): Matrix {
  if (matrix.rows <= rank) return matrix;
  const multiply = productFor(matrix);
  const projected = multiply(matrix, transpose(whitenRows(countSketch(matrix, rank, seed), 0)));
  const left = matmul(inverseCholesky(matmul(transpose(projected), projected), 0), transpose(projected));
  return multiply(left, matrix);
}

/** Compresses a matrix to `rows` rows by summing its rows with random weights (a count sketch). */
function countSketch(matrix: Matrix, rows: number, seed: number): Matrix {
  const sketch = empty(rows, matrix.columns);
  sketch.values.fill(0);
  const routes = empty(matrix.rows, 2);
  for (let row = 0; row < matrix.rows; row++) {
    routes.values[2 * row] = (row + mixedBits(~seed, Math.floor(row / rows))) % rows;
    routes.values[2 * row + 1] = mixedBits(seed, row) / 2 ** 31 - 1;
  }
  addRows(sketch, matrix, routes);
  return sketch;
}

/**
 * Returns `W` such that `W.T @ W = M.T @ inv(M @ M.T + ridge * I) @ M`, where `M` is `matrix`. If `ridge` is 0, the
 * rows of `W` are an orthonormal basis of the rows of `M`.
 */
export function whitenRows(matrix: Matrix, ridge: number): Matrix {
  return matmul(inverseCholesky(matmul(matrix, transpose(matrix)), ridge), matrix);
}

/** Returns the inverse Cholesky factor of `gram + ridge * I`. Linearly dependent rows become zero. */
function inverseCholesky({ values: gram, rows: size }: Matrix, ridge: number): Matrix {
  const inverse = new Float64Array(size * size);
  for (let i = 0; i < size; i++) {
    const row = i * size;
    let pivot = (1 + EPSILON) * gram[row + i]! + ridge;
    inverse[row + i] = 1;
    for (let j = 0; j < i; j++) {
      let entry = 0;
      for (let k = 0; k <= j; k++) entry += inverse[j * size + k]! * gram[row + k]!;
      for (let k = 0; k <= j; k++) inverse[row + k]! -= entry * inverse[j * size + k]!;
      pivot -= entry * entry;
    }
    const scale = pivot > EPSILON * gram[row + i]! ? 1 / Math.sqrt(pivot) : 0;
    for (let k = 0; k <= i; k++) inverse[row + k]! *= scale;
  }
  return matrixOf(inverse, size);
}
