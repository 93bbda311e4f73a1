import type { Minibatch } from '../../src/data/dataset.ts';
import { type EvaluationSamples, pickSamples } from '../../src/data/evaluation-samples.ts';
import { type Goal, reaches, type Scores } from '../../src/tasks/metrics.ts';
import type { EvaluationScope } from '../replica/replica-host.ts';
import type { SharedModel } from './shared-model.ts';

/** So many of the hardest samples are kept for each one that was missed. */
const KEPT_FOR_EACH = 2;
/** Where they would be a larger share of the test set, they would save little. */
const LARGEST_SHARE = 0.25;

/** Scores, and whether they are of the whole test set. */
export interface Evaluation {
  readonly scores: Scores;
  readonly whole: boolean;
}

/**
 * Scores a peer's network on the test set. Which samples are hard changes little from one time to the next: where too many of those are
 * missed again, the network misses its target, whatever the others say.
 */
export class Evaluator implements Record<EvaluationScope, (parameters: Float32Array) => Promise<Evaluation>> {
  readonly #model: Pick<SharedModel, 'evaluate'>;
  readonly #samples: EvaluationSamples;
  readonly #target: Goal;
  #hardest: Minibatch | null = null;

  constructor(model: Pick<SharedModel, 'evaluate'>, samples: EvaluationSamples, target: Goal) {
    this.#model = model;
    this.#samples = samples;
    this.#target = target;
  }

  async 'stand-in'(parameters: Float32Array): Promise<Evaluation> {
    return { scores: await this.#model.evaluate(parameters, this.#samples.standIn), whole: false };
  }

  /** Of the whole test set, unless the hardest samples rule the target out: then of them. */
  async whole(parameters: Float32Array): Promise<Evaluation> {
    const hardest = this.#hardest;
    if (hardest !== null) {
      const scores = await this.#model.evaluate(parameters, hardest);
      if (!reaches({ ...scores, accuracy: this.#atBest(scores, hardest) }, this.#target)) {
        return { scores, whole: false };
      }
    }
    return this.final(parameters);
  }

  async final(parameters: Float32Array): Promise<Evaluation> {
    const { whole } = this.#samples;
    const losses = new Float32Array(whole.count);
    const scores = await this.#model.evaluate(parameters, whole, losses);
    if (this.#target.metric === 'accuracy') this.#keepHardest(losses, 1 - scores.accuracy!);
    return { scores, whole: true };
  }

  /** The accuracy on the whole test set, were all other samples right. */
  #atBest({ accuracy }: Scores, { targets }: Minibatch): number {
    const { length } = this.#samples.whole.targets;
    return (length - Math.round((1 - accuracy!) * targets.length)) / length;
  }

  #keepHardest(losses: Float32Array, missed: number): void {
    const count = Math.ceil(KEPT_FOR_EACH * missed * losses.length);
    const isWorthIt = count > 0 && count <= LARGEST_SHARE * losses.length;
    const order = Uint32Array.from(losses.keys()).sort((a, b) => losses[b]! - losses[a]! || a - b);
    this.#hardest = isWorthIt ? pickSamples(this.#samples.whole, order.subarray(0, count)) : null;
  }
}
