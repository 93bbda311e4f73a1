/**
 * Finds the learning rate of one machine in a comparison without `--tune`. Unlike the tuner in `runner/compare`, it has no fixed
 * number of trials, and checks its result on several seeds.
 */
import type { RunTasks } from '../../runner/compare/tasks.ts';
import { sum } from '../../runner/results/report/over-peers.ts';
import { MAX_RATE } from './strategy-ranges.ts';

/** The runs that a search usually takes. It only serves the estimate of the remaining time. */
export const TUNING_RUNS = 8;

/** A rate is `given * sqrt(2) ** exponent`, so that the searches of all lengths try the same rates. */
const DOUBLING = 2;
/** Far from the given rate, all neighbors may be equally bad, so these are tried if no near one meets the target. */
const DISTANT_EXPONENTS = [-18, -12, -6, 6];
const MAX_EXPONENT = 24;
/** The first step to a shorter run, in places of the lengths. Later steps double. */
const FIRST_STRIDE = 2;

export interface RateSearch {
  readonly given: number;
  /** The lengths that may be tried, in ascending order. */
  readonly lengths: readonly number[];
  /** The index of the length to start with. */
  readonly first: number;
  /** Whether the given rate is known to reach the target at all. */
  readonly isPlausible: boolean;
  /** Whether to try longer runs while no rate meets the target. */
  readonly lengthens: boolean;
  /** The search uses the first, and its last step uses all. */
  readonly seeds: readonly number[];
  /** Makes a complete run, and returns how far its final score is from the target. See `shortfallOf`. */
  shortfallAt(rate: number, length: number, seed: number): Promise<number>;
  readonly runTasks: RunTasks;
}

export interface TunedRate {
  readonly rate: number;
  /** A length near the shortest sufficient one, or null if no run has met the target. */
  readonly length: number | null;
}

/**
 * The best rate depends on the length of a run, so the search alternates. It finds the rate with the best final score at one
 * length, and then shortens the run until that rate misses the target. It ends at a length at which all rates miss.
 */
export async function tunedRate(search: RateSearch): Promise<TunedRate> {
  const { given, lengths, first, isPlausible, lengthens, seeds, runTasks } = search;
  const rateOf = (exponent: number) =>
    exponent === 0 ? given : Number((given * Math.SQRT2 ** exponent).toPrecision(2));
  const known = new Map<string, Promise<number>>();
  const shortfallOf = (exponent: number, place: number, seed = seeds[0]!) => {
    const key = `${exponent} ${place} ${seed}`;
    if (!known.has(key)) known.set(key, search.shortfallAt(rateOf(exponent), lengths[place]!, seed));
    return known.get(key)!;
  };
  const meets = async (exponent: number, place: number) => (await shortfallOf(exponent, place)) <= 0;
  /** A tie goes to the earlier exponent. */
  const bestOf = async (exponents: readonly number[], place: number, used: readonly number[] = seeds.slice(0, 1)) => {
    const allowed = exponents.filter((each) => Math.abs(each) <= MAX_EXPONENT && rateOf(each) <= MAX_RATE);
    const shortfalls = await runTasks(allowed, async (exponent) =>
      sum(await runTasks(used, (seed) => shortfallOf(exponent, place, seed))),
    );
    return allowed[shortfalls.indexOf(Math.min(...shortfalls))]!;
  };
  const climb = async (from: number, place: number): Promise<number> => {
    const best = await bestOf([from, from - DOUBLING, from + DOUBLING], place);
    return best === from ? best : climb(best, place);
  };

  let place = first;
  let exponent = await climb(0, place);
  if (!isPlausible && !(await meets(exponent, place)))
    exponent = await climb(await bestOf([exponent, ...DISTANT_EXPONENTS], place), place);
  while (lengthens && place < lengths.length - 1 && !(await meets(exponent, place)))
    exponent = await climb(exponent, ++place);
  while (!lengthens && place > 0 && (await meets(exponent, place))) {
    let met = place;
    for (let stride = FIRST_STRIDE; place > 0 && (await meets(exponent, place)); stride *= 2)
      [met, place] = [place, Math.max(0, place - stride)];
    // Scores of a run that is far too short say little about a longer one.
    while (met - place > FIRST_STRIDE && !(await meets(exponent, place))) {
      const middle = (met + place) >> 1;
      if (await meets(exponent, middle)) met = middle;
      else place = middle;
    }
    exponent = await climb(exponent, place);
  }
  // The best rate of one seed is often close to instability, and too high for another seed.
  const rate = rateOf(await bestOf([exponent, exponent - 1, exponent + 1, exponent - DOUBLING], place, seeds));
  const hasMet = (await Promise.all(known.values())).some((shortfall) => shortfall <= 0);
  return { rate, length: hasMet ? lengths[place]! : null };
}
