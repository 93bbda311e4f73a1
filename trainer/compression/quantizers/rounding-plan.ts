import type { SecondMoments } from './second-moments.ts';

/** Added to the diagonal as a fraction of its mean, so that rarely active inputs do not absorb all of the error. */
const DAMPING = 0.1;
/** The side of a tile. Errors move within a tile in JavaScript, and between tiles by matrix products. */
export const TILE = 16;

/** Up to `TILE` rows or columns of a weight matrix that are rounded one after another. */
export interface Band {
  /** The number of rows or columns that are rounded earlier. */
  readonly first: number;
  /** Their indices in the matrix. */
  readonly indices: Uint32Array;
  /**
   * The fractions of errors that the band takes over. It has a row for each earlier index and each of its own, and
   * `TILE` columns. Null if errors are not propagated.
   */
  readonly shares: Float32Array | null;
}

/**
 * Plans the order and the error propagation for either the rows or the columns of a weight matrix.
 *
 * @param moments The second moments of that dimension, or only its size if they are unavailable.
 */
export function planRounding(moments: SecondMoments | number): Band[] {
  const { order, lower } =
    typeof moments === 'number'
      ? { order: new Uint32Array(moments).map((_, i) => i), lower: null }
      : factorize(moments);
  const size = order.length;
  const turns = order.toReversed();
  return Array.from({ length: Math.ceil(size / TILE) }, (_, band) => {
    const first = band * TILE;
    const indices = turns.subarray(first, first + TILE);
    if (lower === null) return { first, indices, shares: null };
    const shares = new Float32Array((first + indices.length) * TILE);
    for (let from = 0; from < first + indices.length; from++) {
      for (let to = 0; to < indices.length; to++) {
        shares[from * TILE + to] = lower[(size - 1 - from) * size + (size - 1 - first - to)]!;
      }
    }
    return { first, indices, shares };
  });
}

/**
 * Computes a pivoted LDL' factorization of the moments, in which L holds the error propagation coefficients. Rounding
 * goes from the last index of `order` to the first. The error of the last weight rounded cannot be compensated, so each
 * step picks the smallest remaining pivot to put the least important weight last.
 */
function factorize({ size, sums }: SecondMoments): { order: Uint32Array; lower: Float64Array } {
  const order = new Uint32Array(size).map((_, i) => i);
  const squares = Float64Array.from(order, (i) => sums[i * size + i]!);
  const damping = (DAMPING * squares.reduce((sum, square) => sum + square, 0)) / size || 1;
  const pivots = squares.map((square) => square + damping);
  const lower = new Float64Array(size ** 2);
  const own = new Float64Array(size);
  for (let turn = 0; turn < size; turn++) {
    let least = turn;
    for (let i = turn; i < size; i++) if (pivots[i]! < pivots[least]!) least = i;
    swap(order, turn, least);
    swap(pivots, turn, least);
    for (let k = 0; k < turn; k++) {
      swap(lower, turn * size + k, least * size + k);
      own[k] = lower[turn * size + k]! * pivots[k]!;
    }
    for (let i = turn + 1; i < size; i++) {
      let sum = sums[Math.max(order[i]!, order[turn]!) * size + Math.min(order[i]!, order[turn]!)]!;
      for (let k = 0; k < turn; k++) sum -= lower[i * size + k]! * own[k]!;
      lower[i * size + turn] = sum / pivots[turn]!;
      pivots[i]! -= sum ** 2 / pivots[turn]!;
    }
  }
  return { order, lower };
}

function swap(values: Uint32Array | Float64Array, one: number, other: number): void {
  const held = values[one]!;
  values[one] = values[other]!;
  values[other] = held;
}
