import { logOf } from './logistic.ts';

/** Both sums are halved when either reaches this limit. That keeps them within 31 bits and discounts old data. */
const MOST = 2 ** 29;

/**
 * Tracks a numerator and a denominator per context, and returns the log of their ratio. With counts of ones and zeros,
 * this is the log-odds of a bit. With observed and expected counts, it measures how far the context deviates from the
 * prediction.
 */
export class Ratios {
  readonly #above: Int32Array;
  readonly #below: Int32Array;
  readonly #prior: number;

  /** @param prior the initial value of every sum, at least 1; larger values adapt more slowly */
  constructor(contexts: number, prior: number) {
    this.#above = new Int32Array(contexts).fill(prior);
    this.#below = new Int32Array(contexts).fill(prior);
    this.#prior = prior;
  }

  /** Resets a context to the prior. */
  reset(context: number): void {
    this.#above[context] = this.#prior;
    this.#below[context] = this.#prior;
  }

  /** Returns the log of the context's ratio, in units of 1/`NAT` nats. */
  log(context: number): number {
    return logOf(this.#above[context]!) - logOf(this.#below[context]!);
  }

  /** Adds to the numerator and denominator of a context, keeping both at 1 or more. */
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
