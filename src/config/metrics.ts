/** The evaluation metrics, and whether a higher or lower value is better. */
export const metrics = { accuracy: 'higher', loss: 'lower', error: 'lower' } as const;
export type MetricName = keyof typeof metrics;
export const metricNames = Object.keys(metrics) as [MetricName, ...MetricName[]];

/** The result of an evaluation. Only the metrics of the model's task are present. */
export interface Scores {
  /** The task loss without training-only terms such as label smoothing. In nats for a classifier. */
  readonly loss: number;
  /** The fraction of correct predictions, from 0 to 1. */
  readonly accuracy?: number;
  /** The fraction of wrong predictions. For regression, the mean absolute error in the original units. */
  readonly error?: number;
}

/** A target value for one metric. */
export interface Goal {
  readonly metric: MetricName;
  readonly value: number;
}

/** The metric of a run, and the value at which it stops. With null, it trains to its limits. */
export interface Target {
  readonly metric: MetricName;
  readonly value: number | null;
}

/** The best possible value of each metric. */
export const perfect: Readonly<Record<MetricName, number>> = { accuracy: 1, loss: 0, error: 0 };

/** Negates the score if lower is better, so that higher is better for every metric. */
export function merit(score: number, metric: MetricName): number {
  return metrics[metric] === 'higher' ? score : -score;
}

/** Returns whether the scores meet or beat the target. */
export function reaches(scores: Scores, { metric, value }: Target): boolean {
  return value !== null && merit(scores[metric] ?? Number.NaN, metric) >= merit(value, metric);
}

/** A target for a value that a user's own training loop logs. */
export interface LoggedTarget {
  /** The name passed to `swarm.log`. */
  readonly metric: string;
  readonly value: number;
  readonly better: 'lower' | 'higher';
}
