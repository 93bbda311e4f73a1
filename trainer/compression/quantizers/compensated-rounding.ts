import type { SecondMoments } from './second-moments.ts';

/** Added to the diagonal as a fraction of its mean, so that rarely active inputs do not absorb all of the error. */
const DAMPING = 0.1;

/** Quantizes the weight at index `place`, given its error-compensated value. */
export type Round = (value: number, place: number) => number;

/** The rounding order and error propagation for either the rows or the columns of a weight matrix. */
interface RoundingPlan {
  /** The row or column indices. They are rounded from last to first. */
  readonly order: Uint32Array;
  /**
   * For each position in `order`, the fraction of its error passed to each earlier position. Null if errors are not
   * propagated.
   */
  readonly shares: Float64Array | null;
}

/**
 * Rounds a weight matrix while minimizing the change in loss. Each rounding error is compensated by adjusting the
 * weights of correlated inputs (Frantar et al., GPTQ, ICLR 2023, section 3) and of outputs with correlated gradients
 * (Tseng, Sun and De Sa, Model-Preserving Adaptive Rounding, 2025).
 */
export class CompensatedRounding {
  readonly #rows: RoundingPlan;
  readonly #columns: RoundingPlan;

  /** Each argument holds the second moments of one dimension, or only the dimension's size if they are unavailable. */
  constructor(inputs: SecondMoments | number, outputs: SecondMoments | number) {
    this.#rows = planRounding(inputs);
    this.#columns = planRounding(outputs);
  }

  /** Rounds `kernel` in place, calling `round` once per entry. */
  round(kernel: Float32Array, round: Round): void {
    const { order, shares } = this.#rows;
    const width = this.#columns.order.length;
    const wanted = Float64Array.from(kernel);
    const errors = new Float64Array(width);
    for (let turn = order.length - 1; turn >= 0; turn--) {
      const from = order[turn]! * width;
      const rounded = this.#roundRow(wanted, from, round);
      for (let i = 0; i < width; i++) errors[i] = kernel[from + i]! - rounded[i]!;
      kernel.set(rounded, from);
      for (let other = 0; shares !== null && other < turn; other++) {
        const share = shares[turn * order.length + other]!;
        const to = order[other]! * width;
        for (let i = 0; i < width; i++) wanted[to + i]! += share * errors[i]!;
      }
    }
  }

  #roundRow(wanted: Float64Array, from: number, round: Round): Float64Array {
    const { order, shares } = this.#columns;
    const { length } = order;
    const rounded = new Float64Array(length);
    const taken = new Float64Array(length);
    for (let turn = length - 1; turn >= 0; turn--) {
      const place = from + order[turn]!;
      const value = round(wanted[place]! + taken[turn]!, place);
      rounded[place - from] = value;
      if (shares === null) continue;
      const error = wanted[place]! - value;
      for (let other = 0; other < turn; other++) taken[other]! += shares[turn * length + other]! * error;
    }
    return rounded;
  }
}

/**
 * Computes a pivoted LDL' factorization of the moments, in which L holds the error propagation coefficients. The error
 * of the last weight rounded cannot be compensated, so each step picks the smallest remaining pivot to put the least
 * important weight last.
 */
function planRounding(moments: SecondMoments | number): RoundingPlan {
  if (typeof moments === 'number') return { order: new Uint32Array(moments).map((_, i) => i), shares: null };
  const { size, sums } = moments;
  const order = new Uint32Array(size).map((_, i) => i);
  const squares = Float64Array.from(order, (i) => sums[i * size + i]!);
  const damping = (DAMPING * squares.reduce((sum, square) => sum + square, 0)) / size || 1;
  const pivots = squares.map((square) => square + damping);
  const shares = new Float64Array(size ** 2);
  for (let turn = 0; turn < size; turn++) {
    let least = turn;
    for (let i = turn; i < size; i++) if (pivots[i]! < pivots[least]!) least = i;
    swap(order, turn, least);
    swap(pivots, turn, least);
    for (let k = 0; k < turn; k++) swap(shares, turn * size + k, least * size + k);
    const own = shares.subarray(turn * size, turn * size + turn).map((share, k) => share * pivots[k]!);
    for (let i = turn + 1; i < size; i++) {
      let sum = sums[Math.max(order[i]!, order[turn]!) * size + Math.min(order[i]!, order[turn]!)]!;
      for (let k = 0; k < turn; k++) sum -= shares[i * size + k]! * own[k]!;
      shares[i * size + turn] = sum / pivots[turn]!;
      pivots[i]! -= sum ** 2 / pivots[turn]!;
    }
  }
  return { order, shares };
}

function swap(values: Uint32Array | Float64Array, one: number, other: number): void {
  const held = values[one]!;
  values[one] = values[other]!;
  values[other] = held;
}
