import { type BitCoder, CERTAIN } from './range-coder.ts';

/** Sums that reach this are halved: so a probability of 16 bits tells them apart, and what is old weighs less. */
const MOST = 2 ** 15;

/**
 * Bits predicted from how often each of several contexts had ones and zeros: the least that adapts, where speed counts.
 */
export class AdaptiveBits {
  /** Twice the counts, and one: what Krichevsky and Trofimov begin with. */
  readonly #ones: Uint16Array;
  readonly #zeros: Uint16Array;

  constructor(contexts: number) {
    this.#ones = new Uint16Array(contexts).fill(1);
    this.#zeros = new Uint16Array(contexts).fill(1);
  }

  /** As `BitCoder.code`. */
  code(coder: BitCoder, bit: number, context: number): number {
    const ones = this.#ones[context]!;
    const zeros = this.#zeros[context]!;
    const coded = coder.code(bit, Math.floor((CERTAIN * ones) / (ones + zeros)));
    if (coded === 1) this.#ones[context] = ones + 2;
    else this.#zeros[context] = zeros + 2;
    if (ones + zeros >= MOST) {
      this.#ones[context] = (ones >> 1) | 1;
      this.#zeros[context] = (zeros >> 1) | 1;
    }
    return coded;
  }

  /**
   * Codes the lowest `bits` bits of `value`, each in the light of those above it, with the 2^bits contexts from `first`
   * on.
   */
  codeTree(coder: BitCoder, value: number, bits: number, first: number): number {
    let node = 1;
    for (let bit = bits - 1; bit >= 0; bit--) node = 2 * node + this.code(coder, (value >>> bit) & 1, first + node);
    return node - (1 << bits);
  }
}
