import type { Random } from '../../src/support/random.ts';

/** The timing model of simulated machines. */
export interface ComputeModel {
  /** Mean time of a gradient step. */
  readonly stepMs: number;
  readonly evaluationMs: number;
  /** The standard deviation of the log-normal step time, as a fraction of its mean. Defaults to 0. */
  readonly spread?: number;
  /** Each peer's multiplier for these times, assigned round-robin. Defaults to 1. */
  readonly slowness?: readonly number[];
}

/** The simulated machine of one peer. It draws the duration of each step and evaluation. */
export class VirtualMachine {
  /** The multiplier for all times. A fault can change it during the run. */
  slowness: number;
  readonly #model: ComputeModel;
  readonly #random: Random;
  /** The standard deviation of the logarithm of the step time. */
  readonly #deviation: number;

  constructor(model: ComputeModel, peer: number, random: Random) {
    const { spread = 0, slowness = [1] } = model;
    this.slowness = slowness[peer % slowness.length]!;
    this.#model = model;
    this.#random = random;
    this.#deviation = Math.sqrt(Math.log1p(spread * spread));
  }

  stepsMs(count: number): number {
    const { stepMs } = this.#model;
    if (this.#deviation === 0) return this.slowness * count * stepMs;
    let share = 0;
    for (let step = 0; step < count; step++) share += this.#share();
    return this.slowness * share * stepMs;
  }

  evaluationMs(): number {
    return this.slowness * this.#model.evaluationMs;
  }

  /** Draws a log-normal factor with mean 1. */
  #share(): number {
    return Math.exp(this.#deviation * this.#random.normal() - this.#deviation ** 2 / 2);
  }
}
