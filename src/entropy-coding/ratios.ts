import { logOf } from './logistic.ts';

/** Both sums are halved when either reaches this limit. That keeps them within 31 bits and discounts old data. */
const MAX_SUM = 2 ** 29;

/**
 * Tracks a numerator and a denominator per context, and returns the log of their ratio. With counts of ones and zeros,
 * this is the log-odds of a bit. With observed and expected counts, it measures how far the context deviates from the
 * prediction.
 */
export class Ratios {
  readonly #numerators: Int32Array;
  readonly #denominators: Int32Array;
  readonly #prior: number;

  /** @param prior the initial value of every sum, at least 1; larger values adapt more slowly */
  constructor(contexts: number, prior: number) {
    this.#numerators = new Int32Array(contexts).fill(prior);
    this.#denominators = new Int32Array(contexts).fill(prior);
    this.#prior = prior;
  }

  /** Resets a context to the prior. */
  reset(context: number): void {
    this.#numerators[context] = this.#prior;
    this.#denominators[context] = this.#prior;
  }

  /** Returns the log of the context's ratio, in units of 1/`NAT` nats. */
  log(context: number): number {
    return logOf(this.#numerators[context]!) - logOf(this.#denominators[context]!);
  }

  /** Adds to the numerator and denominator of a context, keeping both at 1 or more. */
  add(context: number, numerator: number, denominator: number): void {
    let over = Math.max(1, this.#numerators[context]! + numerator);
    let under = Math.max(1, this.#denominators[context]! + denominator);
    if (over >= MAX_SUM || under >= MAX_SUM) {
      over = (over >> 1) + 1;
      under = (under >> 1) + 1;
    }
    this.#numerators[context] = over;
    this.#denominators[context] = under;
  }
}
