import { type BitCoder, PROBABILITY_SCALE } from './range-coder.ts';

/** Counts are halved when their sum reaches this limit, which suits 16-bit probabilities and discounts old data. */
const MAX_COUNT = 2 ** 15;

/** A fast, minimal adaptive model that predicts a bit from the counts of ones and zeros in its context. */
export class AdaptiveBits {
  /** Stored as 2 * count + 1, which gives the Krichevsky-Trofimov estimator. */
  readonly #ones: Uint16Array;
  readonly #zeros: Uint16Array;

  constructor(contexts: number) {
    this.#ones = new Uint16Array(contexts).fill(1);
    this.#zeros = new Uint16Array(contexts).fill(1);
  }

  /** Codes a bit like `BitCoder.code`, and updates the counts of its context. */
  code(coder: BitCoder, bit: number, context: number): number {
    const ones = this.#ones[context]!;
    const zeros = this.#zeros[context]!;
    const coded = coder.code(bit, Math.floor((PROBABILITY_SCALE * ones) / (ones + zeros)));
    if (coded === 1) this.#ones[context] = ones + 2;
    else this.#zeros[context] = zeros + 2;
    if (ones + zeros >= MAX_COUNT) {
      this.#ones[context] = (ones >> 1) | 1;
      this.#zeros[context] = (zeros >> 1) | 1;
    }
    return coded;
  }

  /**
   * Codes the lowest `bits` bits of `value`, each conditioned on the higher bits. Uses 2^bits contexts, starting at
   * `first`.
   */
  codeTree(coder: BitCoder, value: number, bits: number, first: number): number {
    let node = 1;
    for (let bit = bits - 1; bit >= 0; bit--) node = 2 * node + this.code(coder, (value >>> bit) & 1, first + node);
    return node - (1 << bits);
  }
}
