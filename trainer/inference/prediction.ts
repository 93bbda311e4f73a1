import type { Scores } from '../../src/config/metrics.ts';
import type { Usage } from '../formats/mur/usage.ts';

/** The model's prediction for one sample. `right` is the true target, if the data includes it. */
export type Answer =
  | { readonly class: string; readonly certainty: number; readonly right?: string }
  /** The labels with a probability above 0.5, and their probabilities. */
  | { readonly labels: Readonly<Record<string, number>>; readonly right?: readonly string[] }
  /** The predicted value of each target column, in the column's original units. */
  | { readonly values: Readonly<Record<string, number>>; readonly right?: Readonly<Record<string, number>> }
  /** The most likely next token, and the model's loss on the text (null if the text has fewer than two tokens). */
  | { readonly next: string; readonly certainty: number; readonly loss: number | null };

export type Prediction = { readonly name: string } & Answer;

/** One input sample and the model's result for it. */
export interface PredictedRow {
  /** The name of the table's ID column, or `row` or `file`. */
  readonly idName: string;
  readonly id: string;
  /** The file name or row number. */
  readonly name: string;
  /** Null for a sample that was skipped, such as a blank row or a broken image. */
  readonly prediction: Prediction | null;
  /** The model's raw outputs. Empty for texts and skipped samples. */
  readonly outputs: Float32Array;
}

/** The model's metrics on the samples that have a target. */
export interface PredictionScore extends Partial<Scores> {
  /** The number of samples that have a target. For text, the number of tokens. */
  readonly scored: number;
  /** Notes on skipped samples and on how the data were interpreted. */
  readonly notes: readonly string[];
  /** Values that do not fit what the model was trained on. */
  readonly warnings: readonly string[];
}

/**
 * Converts one sample's raw outputs to class names, labels or unscaled values.
 *
 * @param right the sample's target in the task's encoding, or null if unknown
 */
export function answerOf({ task, preparation }: Usage, outputs: Float32Array, right: readonly number[] | null): Answer {
  const { outputs: names, scale = [] } = preparation;
  const nameOf = (output: number) => names?.[output] ?? `${output}`;
  if (task === 'regression') {
    const numbers = (values: ArrayLike<number>) =>
      Object.fromEntries(
        Array.from(values, (value, at) => {
          const { mean, deviation } = scale[at] ?? { mean: 0, deviation: 1 };
          return [nameOf(at), value * deviation + mean];
        }),
      );
    return { values: numbers(outputs), ...(right && { right: numbers(right) }) };
  }
  if (task === 'labels') {
    const holding = (values: ArrayLike<number>) => [...Array.from(values).keys()].filter((at) => values[at]! > 0);
    const labels = holding(outputs).map((at) => [nameOf(at), labelProbability(outputs[at]!)] as const);
    return { labels: Object.fromEntries(labels), ...(right && { right: holding(right).map(nameOf) }) };
  }
  const { place, certainty } = topClass(outputs);
  return { class: nameOf(place), certainty, ...(right && { right: nameOf(right[0]!) }) };
}

export function labelProbability(logit: number): number {
  return 1 / (1 + Math.exp(-logit));
}

/** Returns the index of the largest logit and its softmax probability. */
export function topClass(logits: Float32Array): { place: number; certainty: number } {
  let place = 0;
  for (let at = 1; at < logits.length; at++) if (logits[at]! > logits[place]!) place = at;
  let total = 0;
  for (let at = 0; at < logits.length; at++) total += Math.exp(logits[at]! - logits[place]!);
  return { place, certainty: 1 / total };
}
