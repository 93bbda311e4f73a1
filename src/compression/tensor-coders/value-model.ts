import { AdaptiveBits } from '../../entropy-coding/adaptive-bits.ts';
import { invalidCode } from '../../entropy-coding/bits.ts';
import { Mixer } from '../../entropy-coding/mixer.ts';
import type { BitCoder } from '../../entropy-coding/range-coder.ts';
import { Ratios } from '../../entropy-coding/ratios.ts';
import type { NeighborContext } from './neighbor-context.ts';

/** The fixed-point count of one observed bit, which allows fractional priors. */
const BIT = 1024;
/** The number of buckets for each sign of `NeighborContext.weightedSum`. */
const SUM_BUCKETS = 16;
/** Distances from zero are coded in unary up to this limit, which bounds the time per value. Few values are larger. */
const STEPS = 16;
const FAR_BITS = 8;
const BUCKETS = 8;

/**
 * Predicts the codebook index of an unpruned weight: first its sign, then its distance from zero in unary. It exploits
 * two patterns: a weight tends to share the sign of large neighboring weights, and output units differ in scale.
 */
export class ValueModel {
  readonly #neighborContext: NeighborContext;
  readonly #levels: number;
  readonly #negatives: number;
  readonly #sides = new Ratios(2 * SUM_BUCKETS, BIT);
  readonly #side = new Mixer([1.2, 1], 6);
  readonly #steps = new Ratios(STEPS, 5 * BIT);
  readonly #stepsOfSide = new Ratios(2 * STEPS, 5 * BIT);
  readonly #stepsByNeighbors = new Ratios(BUCKETS * STEPS, 5 * BIT);
  readonly #stepsOfUnit = new Ratios(BUCKETS * STEPS, 5 * BIT);
  readonly #step = new Mixer([0.1, 0.5, 0.4, 0.4], 5, STEPS);
  readonly #far = new AdaptiveBits(2 ** FAR_BITS);
  /** A moving average of the distance from zero in the current column, in sixteenths of a codebook step. */
  #meanDistance = 0;

  /** @param negatives the number of negative codebook values */
  constructor(neighborContext: NeighborContext, levels: number, negatives: number) {
    this.#neighborContext = neighborContext;
    this.#levels = levels;
    this.#negatives = negatives;
  }

  startColumn(): void {
    this.#meanDistance = 0;
  }

  /**
   * Encodes or decodes the code (1 to `levels`) of the unpruned weight at `row` of the current column, and returns it.
   */
  code(coder: BitCoder, code: number, row: number): number {
    const neighborSum = this.#neighborContext.weightedSum[row]!;
    const positive = this.#codeSide(coder, code > this.#negatives ? 1 : 0, neighborSum);
    const farthest = positive === 1 ? this.#levels - this.#negatives - 1 : this.#negatives - 1;
    const steps = positive === 1 ? code - this.#negatives - 1 : this.#negatives - code;
    const along = positive === 1 ? neighborSum : -neighborSum;
    const bucket = Math.max(0, Math.min(BUCKETS - 1, 2 + (along >> 3)));
    const size = Math.min(BUCKETS - 1, this.#meanDistance >> 3);
    const near = Math.min(STEPS, farthest);
    let taken = 0;
    while (taken < near && this.#codeStep(coder, steps > taken ? 1 : 0, taken, positive, bucket, size) === 1) taken++;
    if (taken === STEPS && farthest > STEPS) taken += this.#far.codeTree(coder, steps - STEPS, FAR_BITS, 0);
    if (taken > farthest) throw invalidCode('has a value that is not in its codebook');
    this.#meanDistance = (this.#meanDistance + 16 * taken) >> 1;
    return positive === 1 ? this.#negatives + 1 + taken : this.#negatives - taken;
  }

  /** Converts a code to its signed distance from zero, for `NeighborContext`. */
  valueOf(code: number): number {
    return code > this.#negatives ? code - this.#negatives : code - this.#negatives - 1;
  }

  #codeSide(coder: BitCoder, positive: number, neighborSum: number): number {
    if (this.#negatives === 0) return 1;
    if (this.#negatives === this.#levels) return 0;
    const bucket = SUM_BUCKETS + Math.max(-SUM_BUCKETS, Math.min(SUM_BUCKETS - 1, (3 * neighborSum) >> 3));
    const { predictions } = this.#side;
    predictions[0] = Math.max(-4096, Math.min(4096, 32 * neighborSum));
    predictions[1] = this.#sides.log(bucket);
    const coded = this.#side.code(coder, positive);
    this.#sides.add(bucket, BIT * coded, BIT * (1 - coded));
    return coded;
  }

  /** Codes whether the value is more than `step` steps from zero. */
  #codeStep(coder: BitCoder, farther: number, step: number, side: number, bucket: number, size: number): number {
    const { predictions } = this.#step;
    predictions[0] = this.#steps.log(step);
    predictions[1] = this.#stepsByNeighbors.log(BUCKETS * step + bucket);
    predictions[2] = this.#stepsOfUnit.log(BUCKETS * step + size);
    predictions[3] = this.#stepsOfSide.log(2 * step + side);
    const coded = this.#step.code(coder, farther, step);
    const ones = BIT * coded;
    const zeros = BIT * (1 - coded);
    this.#steps.add(step, ones, zeros);
    this.#stepsByNeighbors.add(BUCKETS * step + bucket, ones, zeros);
    this.#stepsOfUnit.add(BUCKETS * step + size, ones, zeros);
    this.#stepsOfSide.add(2 * step + side, ones, zeros);
    return coded;
  }
}
