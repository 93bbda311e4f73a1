import type { Usage } from '../formats/mur/usage.ts';
import type { Scores } from '../tasks/metrics.ts';

/** What a network says of a sample, and what the data do where they hold it. */
export type Answer =
  | { readonly class: string; readonly certainty: number; readonly right?: string }
  /** Those that hold rather than not, with how certain that is. */
  | { readonly labels: Readonly<Record<string, number>>; readonly right?: readonly string[] }
  /** By column, in the user's units. */
  | { readonly values: Readonly<Record<string, number>>; readonly right?: Readonly<Record<string, number>> }
  /** Of a text: what comes next, and how well the network knows its language; null where it is too short to tell. */
  | { readonly next: string; readonly certainty: number; readonly loss: number | null };

export type Prediction = { readonly name: string } & Answer;

/** One input sample and the model's result for it. */
export interface PredictedRow {
  /** The name of the table's ID column, or `row` or `file`. */
  readonly idName: string;
  readonly id: string;
  /** Null for a sample that was skipped, such as a blank row or a broken image. */
  readonly prediction: Prediction | null;
  /** The model's raw outputs. Empty for texts and skipped samples. */
  readonly outputs: Float32Array;
}

/** How good a network was, where the data say what is right. */
export interface PredictionScore extends Partial<Scores> {
  /** So many that do; of texts these are tokens. */
  readonly scored: number;
  /** What was left out, or may have been meant otherwise. */
  readonly notes: readonly string[];
  /** Values that do not fit what the model was trained on. */
  readonly warnings: readonly string[];
}

/**
 * Puts outputs into words.
 *
 * @param outputs of one sample
 * @param right as the task takes it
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
  const { place, certainty } = likeliest(outputs);
  return { class: nameOf(place), certainty, ...(right && { right: nameOf(right[0]!) }) };
}

export function labelProbability(logit: number): number {
  return 1 / (1 + Math.exp(-logit));
}

/** The largest of some logits, and its probability. */
export function likeliest(logits: Float32Array): { place: number; certainty: number } {
  const highest = logits.reduce((highest, logit) => Math.max(highest, logit));
  const total = logits.reduce((sum, logit) => sum + Math.exp(logit - highest), 0);
  return { place: logits.indexOf(highest), certainty: 1 / total };
}
