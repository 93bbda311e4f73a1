import type { PredictionScore } from '../src/inference/answer.ts';
import { formatScore } from '../src/support/format.ts';
import { printable } from '../src/support/printable.ts';
import { metricNames, type Scores } from '../src/tasks/metrics.ts';

/** Every metric that is known, such as `loss 0.250, error 50.0`. */
export function metricsText(scores: Partial<Scores>): string {
  return metricNames
    .flatMap((metric) => (scores[metric] === undefined ? [] : [`${metric} ${formatScore(scores[metric], metric)}`]))
    .join(', ');
}

/** Prints notes and warnings about the data to standard error. */
export function printRemarks({ notes, warnings }: Pick<PredictionScore, 'notes' | 'warnings'>): void {
  const lines = [...notes, ...warnings.map((warning) => `warning: ${warning}`)];
  for (const line of lines) process.stderr.write(`murmur: ${printable(line)}\n`);
}
