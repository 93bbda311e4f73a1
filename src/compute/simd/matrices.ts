import { instantiate, type Kernels, PAGE_BYTES } from './tiles.ts';

/** The size of the workspace. Only the pages that are used take memory. */
const WORKSPACE_BYTES = 2 ** 26;
/** See matrices.c. */
const TILE_ROWS = 4;
const TILE_COLUMNS = 8;
const PANEL_COLUMNS = 64;
const CACHE_LINE_BYTES = 64;
const STRIP_ENTRIES = 2 ** 14;

/** A row-major matrix in the kernels' memory. It is valid until the enclosing `withMatrices` returns. */
export interface Matrix {
  readonly values: Float32Array;
  readonly rows: number;
  readonly columns: number;
}

/** An operand of `matmul`. */
type Factor = Matrix | { readonly transposed: Matrix };

let workspace: { readonly kernels: Kernels; readonly memory: ArrayBuffer } | undefined;
let usedBytes = PAGE_BYTES;

/** Runs a computation, and then frees the matrices that it has allocated. */
export function withMatrices<T>(compute: () => T): T {
  const before = usedBytes;
  try {
    return compute();
  } finally {
    usedBytes = before;
  }
}

/** Allocates a matrix without initializing it. */
export function empty(rows: number, columns: number): Matrix {
  workspace ??= instantiate(WORKSPACE_BYTES);
  const values = new Float32Array(workspace.memory, usedBytes, rows * columns);
  usedBytes += CACHE_LINE_BYTES * (1 + Math.ceil(values.byteLength / CACHE_LINE_BYTES));
  return { values, rows, columns };
}

/** Copies values into a new matrix. */
export function matrixOf(values: ArrayLike<number>, columns: number): Matrix {
  const matrix = empty(values.length / columns, columns);
  matrix.values.set(values);
  return matrix;
}

/** Returns a view of consecutive rows. */
export function rowsOf({ values, columns }: Matrix, first: number, rows: number): Matrix {
  return { values: values.subarray(first * columns, (first + rows) * columns), rows, columns };
}

/** Copies a few rows at a time into a matrix, which stays in the cache for all the kernels that `visit` runs on it. */
export function forEachStrip(
  values: Float32Array,
  columns: number,
  visit: (strip: Matrix, firstRow: number) => void,
): void {
  const rows = TILE_ROWS * Math.ceil(STRIP_ENTRIES / TILE_ROWS / columns);
  for (let row = 0; row * columns < values.length; row += rows)
    withMatrices(() => visit(matrixOf(values.subarray(row * columns, (row + rows) * columns), columns), row));
}

export function transpose(transposed: Matrix): Factor {
  return { transposed };
}

export function matmul(left: Factor, right: Factor): Matrix {
  const [a, b] = [strided(left), strided(right)];
  const product = empty(a.rows, b.columns);
  withMatrices(() => {
    const panel = empty(b.rows, Math.min(PANEL_COLUMNS, b.columns + TILE_COLUMNS));
    run('matmul', a.rows, b.columns, b.rows, addressOf(product), ...a.operand, ...b.operand, addressOf(panel));
  });
  return product;
}

/**
 * Like `matmul`, but rounds the factors to int16, which is faster for large ones. An entry's error is about 1e-5 of the
 * product of the norms of its row and its column.
 */
export function int16Matmul(left: Matrix, right: Factor): Matrix {
  const { rows: depth, columns, operand } = strided(right);
  const product = empty(left.rows, columns);
  withMatrices(() => {
    const stripLength = 1 + 4 * Math.ceil(depth / 8);
    const strips = [TILE_ROWS, columns + TILE_COLUMNS].map((count) => addressOf(empty(count, stripLength)));
    const factors = [addressOf(left), operand[0]!, Number('transposed' in right)];
    run('int16Matmul', left.rows, columns, depth, addressOf(product), ...factors, ...strips);
  });
  return product;
}

/** Computes `from -= matrix`. */
export function subtract(from: Matrix, matrix: Matrix): void {
  run('addMultiple', from.values.length, addressOf(from), addressOf(matrix), -1);
}

/** Adds a multiple of a row of `from` to a row of `into`. */
export function addRow(into: Matrix, intoRow: number, from: Matrix, fromRow: number, factor: number): void {
  run('addMultiple', into.columns, addressOf(into, intoRow), addressOf(from, fromRow), factor);
}

/** Returns the dot product of each row of `a` with that of `b`. The result lives as long as a matrix. */
export function rowDots(a: Matrix, b: Matrix): Float32Array {
  const dots = empty(a.rows, 1);
  run('rowDots', a.rows, a.columns, addressOf(dots), addressOf(a), addressOf(b));
  return dots.values;
}

/** Returns the sum of the squares of all entries, which may be anywhere in memory. */
export function energyOf({ values, columns }: Omit<Matrix, 'rows'>): number {
  const energies = empty(values.length / columns, 1).values;
  forEachStrip(values, columns, (strip, first) => energies.set(rowDots(strip, strip), first));
  return sumOf(energies);
}

export function sumOf(values: Float32Array): number {
  let sum = 0;
  for (let i = 0; i < values.length; i++) sum += values[i]!;
  return sum;
}

/**
 * Replaces each row of `a`, which may be anywhere in memory, with a linear combination of that row of `a`, `b` and `c`. A row
 * of `factors` has the three coefficients. Results below 2^-60 are flushed to zero. Returns the sum of the squares in each row.
 */
export function combineRows(a: Float32Array, b: Matrix, c: Matrix, factors: Matrix): Float32Array {
  const energies = empty(b.rows, 1).values;
  forEachStrip(a, b.columns, (strip, first) => {
    const operands = [b, c, factors].map((each) => addressOf(each, first));
    run('combineRows', strip.rows, strip.columns, addressOf(strip), ...operands);
    a.set(strip.values, first * strip.columns);
    energies.set(rowDots(strip, strip), first);
  });
  return energies;
}

function run(kernel: string, ...operands: number[]): void {
  workspace!.kernels[kernel]!(...operands);
}

function addressOf({ values, columns }: Matrix, row = 0): number {
  return values.byteOffset + values.BYTES_PER_ELEMENT * row * columns;
}

/** Returns the shape of a factor, and its address with the strides of its rows and columns. */
function strided(factor: Factor): { rows: number; columns: number; operand: number[] } {
  if (!('transposed' in factor)) return { ...factor, operand: [addressOf(factor), factor.columns, 1] };
  const { rows, columns } = factor.transposed;
  return { rows: columns, columns: rows, operand: [addressOf(factor.transposed), 1, columns] };
}
