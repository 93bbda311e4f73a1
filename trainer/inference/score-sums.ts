import type { MetricName, Scores } from '../../src/config/metrics.ts';
import type { Task } from '../tasks/task.ts';

/** Adds up a task's metrics over batches. */
export class ScoreSums {
  readonly #sums: Map<MetricName, number>;

  constructor({ metrics }: Task) {
    this.#sums = new Map(metrics.map((metric) => [metric, 0]));
  }

  add(scores: Scores): void {
    for (const [metric, sum] of this.#sums) this.#sums.set(metric, sum + scores[metric]!);
  }

  /** Returns the sums, divided by a number of targets. */
  per(targets: number): Scores {
    return Object.fromEntries([...this.#sums].map(([metric, sum]) => [metric, sum / targets])) as unknown as Scores;
  }
}
