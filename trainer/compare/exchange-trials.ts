import type { ExchangeSetting } from '../../peer/planner/round-planner.ts';
import { type MetricName, merit } from '../../src/config/metrics.ts';
import { Population } from '../../src/support/population.ts';
import { seededRandom } from '../../src/support/random.ts';
import type { ComparedRun } from './compared-run.ts';

/** The search space: every combination of these values. */
const choices = {
  localSteps: [1, 2, 4, 8, 16, 32],
  partitions: [1, 2, 4, 8],
  density: [0.002, 0.005, 0.01, 0.02, 0.05, 0.1],
} as const satisfies Partial<Record<keyof ExchangeSetting, readonly number[]>>;
const names = Object.keys(choices) as (keyof typeof choices)[];
/** The number of combinations besides the scenario's own. */
export const MAX_TRIALS = names.reduce((product, name) => product * choices[name].length, 1) - 1;

/** One exchange setting and the run that used it. */
export interface ExchangeTrial {
  readonly setting: ExchangeSetting;
  readonly run: ComparedRun;
}

export interface ExchangeSearch {
  readonly metric: MetricName;
  /** How many settings to try besides the given one, at most `MAX_TRIALS`. */
  readonly trials: number;
  readonly seed: number;
}

/**
 * Runs a genetic search for the exchange setting that reaches the target fastest, starting with the given setting.
 * Returns all trials in order, or null if interrupted.
 */
export async function exchangeTrials(
  given: ExchangeSetting,
  { metric, trials, seed }: ExchangeSearch,
  runWith: (setting: ExchangeSetting) => Promise<ComparedRun | null>,
): Promise<ExchangeTrial[] | null> {
  const random = seededRandom(seed).fork('exchange');
  const lengths = names.map((name) => choices[name].length);
  const population = new Population<ComparedRun>(lengths, random, (one, other) => isFaster(one, other, metric));
  const first = await runWith(given);
  if (first === null) return null;
  const made = [{ setting: given, run: first }];
  population.add(
    names.map((name) => nearest(choices[name], given[name])),
    first,
  );
  while (made.length <= trials) {
    const places = population.child();
    if (population.has(places)) continue;
    const setting = settingAt(places);
    const run = await runWith(setting);
    if (run === null) return null;
    population.add(places, run);
    made.push({ setting, run });
  }
  return made;
}

function settingAt(places: readonly number[]): ExchangeSetting {
  const [localSteps, partitions, density] = names.map((name, index) => choices[name][places[index]!]!);
  return { localSteps: localSteps!, partitions: partitions!, density: density! };
}

/** The index of the closest value on a logarithmic scale. */
function nearest(values: readonly number[], value: number): number {
  const distances = values.map((each) => Math.abs(Math.log(each / value)));
  return distances.indexOf(Math.min(...distances));
}

/** The fastest trial, or the earliest of them if several tie. */
export function fastest(trials: readonly ExchangeTrial[], metric: MetricName): ExchangeTrial {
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
