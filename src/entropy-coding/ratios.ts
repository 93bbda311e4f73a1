import { logOf } from './logistic.ts';

/** Sums that reach this are halved, so that they stay in 31 bits and what is old weighs less. */
const MOST = 2 ** 29;

/**
 * Two running sums for each of several contexts, and the logarithm of the one over the other: of ones over zeros it is
 * the log-odds of a bit, of what came over what was expected it is by how much a context stands out.
 */
export class Ratios {
  readonly #above: Int32Array;
  readonly #below: Int32Array;
  readonly #prior: number;

  /** @param prior what all sums begin with, 1 at the least: the more, the slower they learn */
  constructor(contexts: number, prior: number) {
    this.#above = new Int32Array(contexts).fill(prior);
    this.#below = new Int32Array(contexts).fill(prior);
    this.#prior = prior;
  }

  /** Forgets what a context has learned. */
  reset(context: number): void {
    this.#above[context] = this.#prior;
    this.#below[context] = this.#prior;
  }

  /** In units of `NAT`. */
  log(context: number): number {
    return logOf(this.#above[context]!) - logOf(this.#below[context]!);
  }

  /** Adds to both sums of a context; neither falls below 1. */
  add(context: number, above: number, below: number): void {
    let over = Math.max(1, this.#above[context]! + above);
    let under = Math.max(1, this.#below[context]! + below);
    if (over >= MOST || under >= MOST) {
      over = (over >> 1) + 1;
      under = (under >> 1) + 1;
    }
    this.#above[context] = over;
    this.#below[context] = under;
  }
}
