import { type BitCoder, PROBABILITY_BITS } from './range-coder.ts';

/** Counts are halved when their sum reaches this limit, which suits 16-bit probabilities and discounts old data. */
const MAX_COUNT = 2 ** 15;

/** A fast, minimal adaptive model that predicts a bit from the counts of ones and zeros in its context. */
export class AdaptiveBits {
  /** The zeros and the ones of each context, stored as 2 * count + 1, which gives the Krichevsky-Trofimov estimator. */
  readonly #counts: Uint16Array;

  constructor(contexts: number) {
    this.#counts = new Uint16Array(2 * contexts).fill(1);
  }

  /** Codes a bit like `BitCoder.code`, and updates the counts of its context. */
  code(coder: BitCoder, bit: number, context: number): number {
    const counts = this.#counts;
    const zeros = counts[2 * context]!;
    const ones = counts[2 * context + 1]!;
    const coded = coder.code(bit, ((ones << PROBABILITY_BITS) / (ones + zeros)) | 0);
    if (ones + zeros < MAX_COUNT) {
      counts[2 * context + coded]! += 2;
    } else {
      counts[2 * context] = (zeros >> 1) | 1;
      counts[2 * context + 1] = (ones >> 1) | 1;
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
