import { addScaled, toCorrection } from '../../src/kernels/elementwise.ts';
import { addInUnits, type Delta } from '../../src/sum/delta.ts';
import { areFinite, diverged } from '../../src/sum/fixed-point.ts';
import type { Accumulator } from '../accumulator/vectors/accumulator.ts';
import { type LookaheadConditions, type LookaheadForm, lookaheadOf } from './lookahead.ts';

/**
 * The learning rule of the pinned plans and the baselines. Nothing is damped:
 *
 *     weights   = S * unit + c * residual        # or c * recent
 *     residual += (the weights after the steps - weights) / c
 *
 * The learner multiplies its learning rate by `c`, so that its weights keep that form during the round.
 */
export class PlainRule {
  /** The factor `c` of the current round. */
  factor = 1;
  readonly #form: LookaheadForm;
  readonly #accumulator: Accumulator;
  /** The weights that the round began with. */
  readonly #began: Float32Array;
  /** Shared with the learner's thread, because allocating a copy for each call would take longer than a small model's step. */
  readonly #shared: Float32Array;
  /** A decaying sum of this peer's steps minus its updates. Null while the lookahead is a multiple of the residual. */
  #recent: Float32Array | null = null;

  constructor(form: LookaheadForm, accumulator: Accumulator) {
    this.#form = form;
    this.#accumulator = accumulator;
    this.#began = new Float32Array(accumulator.size);
    this.#shared = new Float32Array(new SharedArrayBuffer(this.#began.byteLength));
  }

  /** The factor on the learning rate. With `c = 0` it is 1, and each step has to start from the handed-out weights. */
  get stepScale(): number {
    return this.factor || 1;
  }

  /** Whether to zero the momentum of the entries that a sparse update sends. With `recent`, that costs accuracy. */
  get masksMomentum(): boolean {
    return this.#recent === null;
  }

  /** A label for reports, such as `2 x residual`. */
  get label(): string {
    const lookahead = `${Number(this.factor.toFixed(2))} x ${this.#recent === null ? 'residual' : 'recent'}`;
    return this.#form === 'auto' ? `auto: ${lookahead}` : lookahead;
  }

  /** Chooses the lookahead of a round. */
  beginRound(conditions: LookaheadConditions): void {
    const { residual, recent } = lookaheadOf(this.#form, conditions);
    this.factor = recent || residual;
    this.#recent = recent === 0 ? null : (this.#recent ?? new Float32Array(this.#accumulator.size));
    // With a delay of one round, the recent steps are cleared, so training starts at the shared weights.
    if (this.#recent !== null) addScaled(this.#recent, this.#recent, -1 / conditions.delayRounds);
  }

  /** Returns the weights to train on. The learner may overwrite them with its result. */
  handOut(): Float32Array {
    this.#accumulator.readShared(this.#began, this.#recent === null ? this.factor : 0);
    if (this.#recent !== null) addScaled(this.#began, this.#recent, this.factor);
    this.#shared.set(this.#began);
    return this.#shared;
  }

  /** Adds the learner's change to the residual. Throws TRAINING_DIVERGED. */
  accumulate(weights: Float32Array): void {
    const change = this.#began;
    toCorrection(change, weights);
    if (!areFinite(change)) throw diverged('the weights are no longer finite');
    this.#accumulator.accumulate(change, 1 / this.stepScale);
    if (this.#recent !== null) addScaled(this.#recent, change, 1 / this.stepScale);
  }

  /** Call after `delta` has moved from the residual to the shared sum. */
  published(delta: Delta): void {
    if (this.#recent !== null) addInUnits(this.#recent, delta, -this.#accumulator.unit);
  }

  /** Call after the residual has been discarded. */
  reset(): void {
    this.#recent?.fill(0);
  }
}
