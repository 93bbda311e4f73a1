import { probabilityOf } from './logistic.ts';
import { type BitCoder, PROBABILITY_BITS } from './range-coder.ts';

/** Weights are integers out of this many. */
const ONE = 2 ** 20;

/**
 * Predicts bits from several opinions, each as log-odds, and learns online which of them are worth how much: one
 * step of logistic regression a bit (as Mahoney's PAQ does: Adaptive weighing of context models, 2005).
 */
export class Mixer {
  /** What the next bit's log-odds are by each opinion, in units of `NAT`; between -2^13 and 2^13. */
  readonly opinions: Int32Array;
  readonly #weights: Int32Array;
  readonly #shift: number;

  /**
   * @param weights of each opinion at first
   * @param slowness the learning rate is 2^-slowness
   * @param sets of weights, each learned for itself
   */
  constructor(weights: readonly number[], slowness: number, sets = 1) {
    this.opinions = new Int32Array(weights.length);
    this.#weights = new Int32Array(sets * weights.length).map((_, i) => Math.round(ONE * weights[i % weights.length]!));
    // A weight moves by rate * opinion / NAT * error / CERTAIN, and is counted in units of 2^-20.
    this.#shift = slowness + 8 + PROBABILITY_BITS - 20;
  }

  /** Codes a bit with what its opinions say (`BitCoder.code`), and learns from it. */
  code(coder: BitCoder, bit: number, set = 0): number {
    const { opinions } = this;
    const weights = this.#weights;
    const first = set * opinions.length;
    let sum = 0;
    for (let k = 0; k < opinions.length; k++) sum += weights[first + k]! * opinions[k]!;
    const probability = probabilityOf(Math.floor(sum / ONE));
    const coded = coder.code(bit, probability);
    const error = (coded << PROBABILITY_BITS) - probability;
    for (let k = 0; k < opinions.length; k++) weights[first + k]! += (opinions[k]! * error) >> this.#shift;
    return coded;
  }
}
