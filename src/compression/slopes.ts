/** The decay rates of the first and second moments (Adam's beta1 and beta2). */
const MEAN_MEMORY = 0.9;
const SQUARE_MEMORY = 0.99;

/** Adam-style gradient normalization for a few learned scalars, such as thresholds and step sizes. */
export class Slopes {
  readonly #means: Float64Array;
  readonly #squares: Float64Array;

  constructor(count: number) {
    this.#means = new Float64Array(count);
    this.#squares = new Float64Array(count);
  }

  /** Records one scalar's gradient and returns its normalized step, which is within ±1 except after sudden changes. */
  taken(index: number, slope: number): number {
    this.#means[index] = MEAN_MEMORY * this.#means[index]! + (1 - MEAN_MEMORY) * slope;
    this.#squares[index] = SQUARE_MEMORY * this.#squares[index]! + (1 - SQUARE_MEMORY) * slope ** 2;
    return this.#means[index]! / (Math.sqrt(this.#squares[index]!) || 1);
  }
}
