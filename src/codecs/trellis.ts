import { mixedBits } from '../support/random.ts';

/** Number of trellis states. Four times as many improve the sketch by 4% and take four times as long. */
const STATES = 64;
const HALF = STATES / 2;
/** Number of groups per Viterbi traceback. This keeps path scores below 2^29. */
const SEGMENT = 512;
/** Values are scaled to integers up to this size, because integers can be compared without branching. */
const MAX_SCALED_VALUE = 2 ** 15 - 1;
/** The score of an unreachable state. */
const UNREACHABLE = -(2 ** 30);
/** Signed sums are precomputed for blocks of this many values. */
const BLOCK = 4;

/** The most values that one bit can encode. It must fit in a pattern, which holds 32 signs. */
export const MAX_PER_BIT = 24;

/** The sign pattern that each state emits for a 0 bit. A 1 bit emits the negated pattern. */
const patterns = Int32Array.from({ length: STATES }, (_, state) => mixedBits(0, state));

/**
 * Trellis-coded quantization (Marcellin and Fischer, 1990) at less than one bit per value. Uses the Viterbi algorithm
 * to find the path whose signs correlate best with `values`.
 *
 * @param perBit number of values per bit; must divide the length of `values`
 * @returns the bits of the path, one per byte
 */
export function nearestSigns(values: Float32Array, perBit: number): Uint8Array {
  const groups = values.length / perBit;
  const bits = new Uint8Array(groups);
  const choices = new Uint8Array(SEGMENT * STATES);
  const sums = new SignedSums(values, perBit);
  let scores = new Int32Array(STATES);
  let next = new Int32Array(STATES);
  let state = 0;
  for (let from = 0; from < groups; from += SEGMENT) {
    const to = Math.min(groups, from + SEGMENT);
    scores.fill(UNREACHABLE);
    scores[state] = 0;
    for (let group = from; group < to; group++) {
      advance(scores, next, sums.of(group), choices, (group - from) * STATES);
      [scores, next] = [next, scores];
    }
    state = best(scores);
    for (let group = to - 1, at = state; group >= from; group--) {
      bits[group] = at & 1;
      at = (at >> 1) + HALF * choices[(group - from) * STATES + at]!;
    }
  }
  return bits;
}

/** Decodes a trellis path: fills `signs` with `perBit` values of 1 or -1 for each bit. */
export function signsOf(bits: Uint8Array, perBit: number, signs: Float32Array): void {
  let state = 0;
  for (let group = 0, i = 0; group < bits.length; group++) {
    const bit = bits[group]!;
    const pattern = patterns[state]! ^ -bit;
    for (let k = 0; k < perBit; k++) signs[i++] = 1 - 2 * ((pattern >>> k) & 1);
    state = ((state << 1) | bit) % STATES;
  }
}

/**
 * One Viterbi step. Each state keeps the better of its two predecessors, and `choices` records 1 if that was the
 * higher-numbered one.
 */
function advance(scores: Int32Array, next: Int32Array, sums: Int32Array, choices: Uint8Array, at: number): void {
  for (let low = 0; low < HALF; low++) {
    const a = scores[low]!;
    const b = scores[low + HALF]!;
    const gainA = sums[low]!;
    const gainB = sums[low + HALF]!;
    const zero = (b + gainB - a - gainA) | 0;
    const one = (b - gainB - a + gainA) | 0;
    const notZero = zero >> 31;
    const notOne = one >> 31;
    next[2 * low] = a + gainA + (zero & ~notZero);
    next[2 * low + 1] = a - gainA + (one & ~notOne);
    choices[at + 2 * low] = notZero + 1;
    choices[at + 2 * low + 1] = notOne + 1;
  }
}

function best(scores: Int32Array): number {
  let state = 0;
  for (let other = 1; other < STATES; other++) if (scores[other]! > scores[state]!) state = other;
  return state;
}

/** Computes the dot product of a group of values with the sign pattern of every state. */
class SignedSums {
  readonly #values: Float32Array;
  readonly #scale: number;
  readonly #perBit: number;
  readonly #blocks: number;
  /** The sum of each block of values under every combination of signs, stored block by block. */
  readonly #table: Int32Array;
  /** The index into the table for each block and state. */
  readonly #indices: Uint8Array;
  readonly #sums = new Int32Array(STATES);

  constructor(values: Float32Array, perBit: number) {
    this.#values = values;
    this.#scale = MAX_SCALED_VALUE / values.reduce((largest, value) => Math.max(largest, Math.abs(value)), 1e-30);
    this.#perBit = perBit;
    this.#blocks = Math.ceil(perBit / BLOCK);
    this.#table = new Int32Array(this.#blocks << BLOCK);
    this.#indices = Uint8Array.from({ length: this.#blocks * STATES }, (_, i) => {
      const block = Math.floor(i / STATES);
      return (block << BLOCK) + ((patterns[i % STATES]! >>> (block * BLOCK)) & 15);
    });
  }

  of(group: number): Int32Array {
    const sums = this.#sums;
    const table = this.#table;
    const indices = this.#indices;
    this.#tabulate(group * this.#perBit);
    for (let state = 0; state < STATES; state++) sums[state] = table[indices[state]!]!;
    for (let block = 1; block < this.#blocks; block++) {
      const start = block * STATES;
      for (let state = 0; state < STATES; state++) sums[state]! += table[indices[start + state]!]!;
    }
    return sums;
  }

  #tabulate(from: number): void {
    const table = this.#table;
    for (let block = 0; block < this.#blocks; block++) {
      const start = block << BLOCK;
      const count = Math.min(BLOCK, this.#perBit - block * BLOCK);
      table[start] = 0;
      for (let k = 0, filled = 1; k < BLOCK; k++, filled *= 2) {
        const value = k < count ? (this.#values[from + block * BLOCK + k]! * this.#scale) | 0 : 0;
        for (let signs = start; signs < start + filled; signs++) {
          const sum = table[signs]!;
          table[signs] = sum + value;
          table[signs + filled] = sum - value;
        }
      }
    }
  }
}
