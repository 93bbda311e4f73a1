import type { SecondMoments } from './second-moments.ts';

/** Added to each square, as a share of their mean: what is seldom seen must not take all errors. */
const DAMPING = 0.1;

/** Rounds an entry of a kernel: its new value, given the one that it would best have. */
export type Round = (value: number, place: number) => number;

/** Of the rows of a kernel, or of its columns. */
interface Turns {
  /** In which they are rounded, from the last one here to the first. */
  readonly order: Uint32Array;
  /** For each of that order, how much of its error each one before it takes on; null where none does. */
  readonly shares: Float64Array | null;
}

/**
 * Rounds a kernel so that the loss changes little. What an input's weights lose, those of other inputs make up for, as far as the inputs go
 * together (Frantar et al., GPTQ, ICLR 2023, section 3). So do the weights of other outputs, as far as their gradients go together
 * (Tseng, Sun, De Sa, Model-Preserving Adaptive Rounding, 2025).
 */
export class CompensatedRounding {
  readonly #rows: Turns;
  readonly #columns: Turns;

  /** Of either side, how many there are where nothing more is known. */
  constructor(inputs: SecondMoments | number, outputs: SecondMoments | number) {
    this.#rows = turnsOf(inputs);
    this.#columns = turnsOf(outputs);
  }

  /** Calls `round` once for each entry. */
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
        const [share, to] = [shares[turn * order.length + other]!, order[other]! * width];
        for (let i = 0; i < width; i++) wanted[to + i]! += share * errors[i]!;
      }
    }
  }

  #roundRow(wanted: Float64Array, from: number, round: Round): Float64Array {
    const { order, shares } = this.#columns;
    const { length } = order;
    const [rounded, taken] = [new Float64Array(length), new Float64Array(length)];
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
 * The factors L D L' of the moments, of which L has the shares. Nothing makes up for what is rounded last. So that is what counts least: each
 * pivot is the smallest one that is left.
 */
function turnsOf(moments: SecondMoments | number): Turns {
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
