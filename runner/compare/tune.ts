import { type MetricName, merit } from '../../src/tasks/metrics.ts';
import type { ComparedRun } from './compared-run.ts';

/** A learning rate as people read it. */
export function formatRate(rate: number): string {
  return `${Number(rate.toPrecision(2))}`;
}

/** Runs that each system has to find its rate: the same number for all. */
export const TUNING_RUNS = 5;

interface Trial {
  readonly rate: number;
  readonly run: ComparedRun;
}

/**
 * The learning rate with which a system is the fastest to the target or, where none gets there, the best at the end. The given rate comes
 * first, then half and twice that; further steps of two go on while the best lies at an end, and of the root of two once it lies
 * between two others.
 *
 * @returns null where a run was interrupted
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

/** Whether a run got to the target sooner or, where none did, was better at the end. */
export function isFaster(one: ComparedRun, other: ComparedRun, metric: MetricName): boolean {
  if (one.seconds !== null || other.seconds !== null) return (one.seconds ?? Infinity) < (other.seconds ?? Infinity);
  if (one.finalScore === null || other.finalScore === null) return one.finalScore !== null;
  return merit(one.finalScore, metric) > merit(other.finalScore, metric);
}
