import { type MetricName, merit } from '../../../src/config/metrics.ts';
import type { ComparedRun } from './compared-run.ts';

/** Formats a learning rate with two significant digits. */
export function formatRate(rate: number): string {
  return `${Number(rate.toPrecision(2))}`;
}

/** The number of runs for tuning the learning rate. Every system gets the same budget. */
export const TUNING_RUNS = 5;

interface Trial {
  readonly rate: number;
  readonly run: ComparedRun;
}

/**
 * Finds the learning rate that reaches the target fastest, or that has the best final score if none reaches it. The
 * search starts at the given rate and halves or doubles it until the best rate is bracketed, then bisects on a
 * logarithmic scale.
 *
 * @returns null if interrupted
 */
export async function tunedRate(
  given: number,
  metric: MetricName,
  runWith: (rate: number) => Promise<ComparedRun | null>,
): Promise<number | null> {
  const trials: Trial[] = [];
  for (let rate = given; trials.length < TUNING_RUNS; rate = nextRate(trials, metric)) {
    const run = await runWith(rate);
    if (run === null) return null;
    trials.push({ rate, run });
  }
  return bestOf(trials, metric).rate;
}

function nextRate(trials: readonly Trial[], metric: MetricName): number {
  const best = bestOf(trials, metric);
  const below = trials.filter(({ rate }) => rate < best.rate).sort((one, other) => other.rate - one.rate)[0];
  const above = trials.filter(({ rate }) => rate > best.rate).sort((one, other) => one.rate - other.rate)[0];
  if (below === undefined) return best.rate / 2;
  if (above === undefined) return best.rate * 2;
  const neighbor = isFaster(above.run, below.run, metric) ? above : below;
  return Math.sqrt(best.rate * neighbor.rate);
}

function bestOf(trials: readonly Trial[], metric: MetricName): Trial {
  return trials.reduce((best, trial) => (isFaster(trial.run, best.run, metric) ? trial : best));
}

/** Whether `one` reached the target sooner than `other` or, if neither reached it, had the better final score. */
export function isFaster(one: ComparedRun, other: ComparedRun, metric: MetricName): boolean {
  if (one.seconds !== null || other.seconds !== null) {
    return (one.seconds ?? Infinity) < (other.seconds ?? Infinity);
  }
  if (one.finalScore === null || other.finalScore === null) return one.finalScore !== null;
  return merit(one.finalScore, metric) > merit(other.finalScore, metric);
}
