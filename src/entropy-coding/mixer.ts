import { probabilityOf } from './logistic.ts';
import { type BitCoder, PROBABILITY_BITS } from './range-coder.ts';

/** The fixed-point representation of a mixing weight of 1. */
const ONE = 2 ** 20;

/**
 * Combines several log-odds predictions of a bit into one. The mixing weights are learned online, with one step of
 * logistic regression per bit (as in PAQ: Mahoney, Adaptive weighing of context models, 2005).
 */
export class Mixer {
  /** The log-odds of the next bit from each predictor, in units of 1/`NAT` nats and within ±2^13. Set by the caller. */
  readonly predictions: Int32Array;
  readonly #weights: Int32Array;
  readonly #shift: number;

  /**
   * @param weights the initial weight of each predictor
   * @param slowness the learning rate is 2^-slowness
   * @param sets the number of independently learned weight vectors
   */
  constructor(weights: readonly number[], slowness: number, sets = 1) {
    this.predictions = new Int32Array(weights.length);
    this.#weights = new Int32Array(sets * weights.length).map((_, i) => Math.round(ONE * weights[i % weights.length]!));
    // The weight update is learningRate * (input / NAT) * (error / PROBABILITY_SCALE), in units of 2^-20.
    this.#shift = slowness + 8 + PROBABILITY_BITS - 20;
  }

  /** Codes a bit with the mixed prediction, like `BitCoder.code`, and then updates the weights. */
  code(coder: BitCoder, bit: number, set = 0): number {
    const { predictions } = this;
    const weights = this.#weights;
    const first = set * predictions.length;
    let sum = 0;
    for (let k = 0; k < predictions.length; k++) sum += weights[first + k]! * predictions[k]!;
    const probability = probabilityOf(Math.floor(sum / ONE));
    const coded = coder.code(bit, probability);
    const error = (coded << PROBABILITY_BITS) - probability;
    for (let k = 0; k < predictions.length; k++) weights[first + k]! += (predictions[k]! * error) >> this.#shift;
    return coded;
  }
}
