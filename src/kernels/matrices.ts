import { allocate, run, sliceOf, stripEntries, withWorkspace, wordsOf } from './workspace.ts';

/** Bounds on the constants of matrices.c and int16-matmul.c. */
const TILE_ROWS = 4;
const TILE_COLUMNS = 32;
const PANEL_COLUMNS = 64;
const FEW_ROWS = 32;

/** A row-major matrix. One that a function here returns is valid until the enclosing `withWorkspace` returns. */
export interface Matrix {
  readonly values: Float32Array;
  readonly rows: number;
  readonly columns: number;
}

/** An operand of `matmul`. */
type Factor = Matrix | { readonly transposed: Matrix };

/** The difference between two matrices. */
export interface Difference {
  readonly change: Matrix;
  /** For each row, the sum of its squares. */
  readonly energies: Float32Array;
  /** For each row, its cosine with that of the subtracted matrix. */
  readonly cosines: Float32Array;
}

/** Allocates a matrix without initializing it. */
export function empty(rows: number, columns: number): Matrix {
  return { values: allocate(rows * columns), rows, columns };
}

/** Copies values into a new matrix. */
export function matrixOf(values: ArrayLike<number>, columns: number): Matrix {
  const matrix = empty(values.length / columns, columns);
  matrix.values.set(values);
  return matrix;
}

export function transpose(transposed: Matrix): Factor {
  return { transposed };
}

export function matmul(left: Factor, right: Factor): Matrix {
  const [a, b] = [strided(left), strided(right)];
  const product = empty(a.rows, b.columns);
  withWorkspace(() => {
    const panel = allocate(b.rows * Math.min(PANEL_COLUMNS, b.columns + TILE_COLUMNS));
    run('matmul', [product.values, panel], [a.values, b.values], a.rows, b.columns, b.rows, ...a.strides, ...b.strides);
  });
  return product;
}

/**
 * Like `matmul`, but rounds the factors to int16, which is faster for large ones. An entry's error is about 1e-5 of the
 * product of the norms of its row and its column.
 */
export function int16Matmul(left: Matrix, right: Factor): Matrix {
  const { rows: depth, columns, values } = strided(right);
  const product = empty(left.rows, columns);
  withWorkspace(() => {
    const [words, padded] = [1 + Math.ceil(depth / 2), columns + TILE_COLUMNS];
    const scratch = [FEW_ROWS * words + TILE_COLUMNS, padded * words, padded].map(allocate);
    const isTransposed = Number('transposed' in right);
    run('int16Matmul', [product.values, ...scratch], [left.values, values], left.rows, columns, depth, isTransposed);
  });
  return product;
}

/** Adds a multiple of each row of a matrix to a row of `into`. A row of `routes` has that row's index and the factor. */
export function addRows(into: Matrix, { values, rows, columns }: Matrix, routes: Matrix): void {
  run('addRows', [into.values], [values, routes.values], rows, columns);
}

/** Returns `after - before`. A row for which `skipped` is not zero counts as unchanged, and is not read. */
export function subtractRows(
  before: Float32Array,
  after: Float32Array,
  columns: number,
  skipped: Float32Array,
): Difference {
  const change = empty(after.length / columns, columns);
  const [energies, cosines] = [allocate(change.rows), allocate(change.rows)];
  forEachStrip(change.rows, columns, (rows, of) => {
    run(
      'subtractRows',
      [of(change.values), of(energies, 1), of(cosines, 1)],
      [of(before), of(after), of(skipped, 1)],
      rows,
      columns,
    );
  });
  return { change, energies, cosines };
}

/** Returns the sum of the squares in each row. The result lives as long as a matrix. */
export function rowEnergies({ values, columns }: Omit<Matrix, 'rows'>): Float32Array {
  const energies = allocate(values.length / columns);
  forEachStrip(energies.length, columns, (rows, of) =>
    run('rowEnergies', [of(energies, 1)], [of(values)], rows, columns),
  );
  return energies;
}

export function energyOf(matrix: Omit<Matrix, 'rows'>): number {
  return withWorkspace(() => sumOf(rowEnergies(matrix)));
}

export function sumOf(values: Float32Array): number {
  let sum = 0;
  for (let i = 0; i < values.length; i++) sum += values[i]!;
  return sum;
}

/**
 * Replaces each row of `a` with a linear combination of that row of `a`, `b` and `c`. A row of `factors` has the three
 * coefficients. Results below 2^-60 are flushed to zero. Returns the sum of the squares in each row.
 */
export function combineRows(a: Float32Array, b: Matrix, c: Matrix, factors: Matrix): Float32Array {
  const energies = allocate(b.rows);
  forEachStrip(b.rows, b.columns, (rows, of) => {
    run('combineRows', [of(a), of(energies, 1)], [of(b.values), of(c.values), of(factors.values, 3)], rows, b.columns);
  });
  return energies;
}

/** Zeroes a matrix where `mask` is zero, and scales the rest of each row, so that its component along the original stays. */
export function maskRows(matrix: Matrix, mask: Matrix): void {
  forEachStrip(mask.rows, mask.columns, (rows, of) => {
    run('maskRows', [of(matrix.values)], [of(mask.values)], rows, mask.columns);
  });
}

/** Returns the sum of the squares in each column. */
export function columnSquares(matrix: Float32Array, columns: number): Float64Array {
  const sums = new Float64Array(columns);
  forEachStrip(matrix.length / columns, columns, (rows, of) => {
    run('addColumnSquares', [wordsOf(sums)], [of(matrix)], rows, columns);
  });
  return sums;
}

/** Adds each column of a matrix, multiplied by its factor, to that column of `into`. */
export function addScaledColumns(into: Float32Array, matrix: Float32Array, factors: Float64Array): void {
  forEachStrip(matrix.length / factors.length, factors.length, (rows, of) => {
    run('addScaledColumns', [of(into)], [of(matrix), wordsOf(factors)], rows, factors.length);
  });
}

/** WebAssembly copies all sums in each call, which takes as long as adding a few rows. */
const OUTER_ROWS_PER_CALL = 512;

/** Adds the outer product of each row with itself to the lower triangle of `sums`, which has to fit in the workspace. */
export function addOuterProducts(sums: Float64Array, matrix: Float32Array, columns: number): void {
  const words = sliceOf(wordsOf(sums), 0, 2 * columns ** 2);
  for (let low = 0; low < matrix.length; low += OUTER_ROWS_PER_CALL * columns) {
    const strip = matrix.subarray(low, low + OUTER_ROWS_PER_CALL * columns);
    run('addOuterProducts', [words], [strip], strip.length / columns, columns);
  }
}

/** Visits a few rows at a time. `of` returns those rows of an array. */
function forEachStrip(
  rows: number,
  columns: number,
  visit: (rows: number, of: (values: Float32Array, width?: number) => Float32Array) => void,
): void {
  const atOnce = TILE_ROWS * Math.ceil(stripEntries() / TILE_ROWS / columns);
  for (let first = 0; first < rows; first += atOnce) {
    const end = Math.min(rows, first + atOnce);
    visit(end - first, (values, width = columns) => sliceOf(values, first * width, end * width));
  }
}

/** Returns the shape of a factor, and the strides of its rows and columns. */
function strided(factor: Factor): Matrix & { readonly strides: readonly number[] } {
  const isTransposed = 'transposed' in factor;
  const { values, rows, columns } = isTransposed ? factor.transposed : factor;
  return isTransposed
    ? { values, rows: columns, columns: rows, strides: [1, columns] }
    : { values, rows, columns, strides: [columns, 1] };
}
