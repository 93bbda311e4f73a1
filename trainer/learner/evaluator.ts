import type { EvaluationScope } from '../../peer/learner/learner.ts';
import { reaches, type Scores, type Target } from '../../src/config/metrics.ts';
import type { Minibatch } from '../data/dataset.ts';
import { type EvaluationSamples, pickSamples } from '../data/sampling/evaluation-samples.ts';
import type { SharedModel } from './shared-model.ts';

/** Number of hard samples to keep per misclassified sample. */
const HARD_SAMPLES_PER_ERROR = 2;
/** The hard samples are not kept if they exceed this fraction of the test set, because they would save little time. */
const MAX_HARD_FRACTION = 0.25;

/** Scores, and whether they cover the whole test set. */
export interface Evaluation {
  readonly scores: Scores;
  readonly whole: boolean;
}

/**
 * Evaluates a peer's model on the test set. The hardest samples change little between evaluations, so they are checked
 * first. If too many are still wrong, the target accuracy is out of reach and the rest can be skipped.
 */
export class Evaluator implements Record<EvaluationScope, (parameters: Float32Array) => Promise<Evaluation>> {
  readonly #model: Pick<SharedModel, 'evaluate'>;
  readonly #samples: EvaluationSamples;
  readonly #target: Target;
  #hardest: Minibatch | null = null;

  constructor(model: Pick<SharedModel, 'evaluate'>, samples: EvaluationSamples, target: Target) {
    this.#model = model;
    this.#samples = samples;
    this.#target = target;
  }

  async subset(parameters: Float32Array): Promise<Evaluation> {
    return { scores: await this.#model.evaluate(parameters, this.#samples.subset), whole: false };
  }

  /** Evaluates on the whole test set, or returns early with the hardest samples' scores if they rule out the target. */
  async whole(parameters: Float32Array): Promise<Evaluation> {
    const hardest = this.#hardest;
    if (hardest !== null) {
      const scores = await this.#model.evaluate(parameters, hardest);
      if (!reaches({ ...scores, accuracy: this.#accuracyBound(scores, hardest) }, this.#target)) {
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

  /** Returns an upper bound on the test accuracy, assuming that all other samples are classified correctly. */
  #accuracyBound({ accuracy }: Scores, { targets }: Minibatch): number {
    const { length } = this.#samples.whole.targets;
    return (length - Math.round((1 - accuracy!) * targets.length)) / length;
  }

  #keepHardest(losses: Float32Array, missed: number): void {
    const count = Math.ceil(HARD_SAMPLES_PER_ERROR * missed * losses.length);
    const isWorthIt = count > 0 && count <= MAX_HARD_FRACTION * losses.length;
    const order = Uint32Array.from(losses.keys()).sort((a, b) => losses[b]! - losses[a]! || a - b);
    this.#hardest = isWorthIt ? pickSamples(this.#samples.whole, order.subarray(0, count)) : null;
  }
}
