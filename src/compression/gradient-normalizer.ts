/** The decay rates of the first and second moments (Adam's beta1 and beta2). */
const BETA1 = 0.9;
const BETA2 = 0.99;

/** Adam-style gradient normalization for a few learned scalars, such as thresholds and step sizes. */
export class GradientNormalizer {
  readonly #means: Float64Array;
  readonly #squares: Float64Array;

  constructor(count: number) {
    this.#means = new Float64Array(count);
    this.#squares = new Float64Array(count);
  }

  /** Records one scalar's gradient and returns its normalized step, which is within ±1 except after sudden changes. */
  normalize(index: number, gradient: number): number {
    this.#means[index] = BETA1 * this.#means[index]! + (1 - BETA1) * gradient;
    this.#squares[index] = BETA2 * this.#squares[index]! + (1 - BETA2) * gradient ** 2;
    return this.#means[index]! / (Math.sqrt(this.#squares[index]!) || 1);
  }
}
