import type { Comparison, Doubt } from './comparison.ts';
import { extrapolatedSeconds } from './crossing.ts';
import { countsCompleteRuns } from './lengths.ts';
import { missRemedy, seedRemedy } from './remedies.ts';
import { costOf, type Row, type SeedResult } from './rows.ts';
import { scheduleDoubt } from './schedules.ts';
import { trimmedMean } from './trimmed-mean.ts';

/** A smaller speed-up is not worth having. */
const MIN_SPEED_UP = 1.1;
/** Without a confidence interval, each seed needs this speed-up, which is more than seeds usually differ. */
const CLEAR_SPEED_UP = 1.25;
/** A search leaves a time's range narrower than this factor, unless the run is one of the shortest that are possible. */
const SEARCHED_RANGE = 1.35;
/** With fewer seeds, a confidence interval is too wide to say anything, so a range spans the seeds instead. */
const MIN_SEEDS_FOR_INTERVAL = 3;

export interface SpeedUp {
  readonly factor: number;
  /** Whether the other system has missed the target, so that it needs longer than it has trained. */
  readonly isLowerBound: boolean;
}

/** The speed-ups that the runs leave possible. */
export interface SpeedUpRange {
  readonly low: number;
  /** Null if there is no upper bound. */
  readonly high: number | null;
}

/** Whether one row is faster than another. That is only known if there are no doubts. */
export interface Contrast {
  readonly isFaster: boolean;
  readonly doubts: readonly Doubt[];
}

type Pair = readonly [own: SeedResult, other: SeedResult];

/** Uses only the seeds that `row` has run, even if `other` has run more. */
export function speedUpOf(row: Row, other: Row): SpeedUp | null {
  if (!row.seconds?.mean || row.replica !== other.replica) return null;
  const results = other.results.slice(0, row.results.length);
  const measured = costOf(results, ({ seconds }) => seconds);
  const { mean } = measured ?? costOf(results, ({ seconds, earliest }) => seconds ?? earliest)!;
  return { factor: mean / row.seconds.mean, isLowerBound: measured === null };
}

export function speedUpRangeOf(comparison: Comparison, row: Row, other: Row): SpeedUpRange {
  const pairs = pairsOf(comparison, row, other);
  const [worst, best] = [pairs.map(worstRatio), pairs.map(bestRatio)];
  const interval = (ratios: readonly number[]) =>
    ratios.length >= MIN_SEEDS_FOR_INTERVAL ? trimmedMean(ratios.map(Math.log)) : null;
  const low = Math.exp(interval(worst)?.low ?? Math.log(Math.min(...worst)));
  const high = Math.exp(interval(best)?.high ?? Math.log(Math.max(...best)));
  return { low: low || 0, high: Number.isFinite(high) ? high : null };
}

/** Returns the speed-up of one row over another with each seed. A miss counts with the time that it has trained. */
export function measuredRatios(comparison: Comparison, row: Row, other: Row): number[] {
  const secondsOf = ({ seconds, earliest }: SeedResult) => seconds ?? earliest;
  return pairsOf(comparison, row, other).map(([own, theirs]) => secondsOf(theirs) / secondsOf(own));
}

function pairsOf({ target }: Comparison, row: Row, other: Row): Pair[] {
  const bounded = (result: SeedResult) =>
    result.seconds !== null || result.isNoisy || result.run.length !== null
      ? result
      : { ...result, earliest: Math.max(result.earliest, extrapolatedSeconds(result.byTime, target)) };
  return row.results.flatMap((own) =>
    other.results.filter(({ run }) => run.seed === own.run.seed).map((each): Pair => [bounded(own), bounded(each)]),
  );
}

/** Compares two rows seed by seed. The answer has to hold wherever in their ranges the true times are. */
export function contrast(comparison: Comparison, row: Row, other: Row): Contrast {
  const pairs = pairsOf(comparison, row, other);
  const isFaster = showGain(pairs.map(worstRatio));
  const isDecided = isFaster || showNoGain(pairs.map(bestRatio));
  const applies = ({ system = row.system.name, onlyFlatters }: Doubt) =>
    system === row.system.name && (isFaster || !isDecided || !onlyFlatters);
  const schedule = countsCompleteRuns(comparison)
    ? null
    : scheduleDoubt(comparison, row, other, isDecided && !isFaster);
  const doubts = [...comparison.doubts.filter(applies), ...(schedule ? [schedule] : [])];
  return { isFaster, doubts: isDecided || doubts.length > 0 ? doubts : [whyUndecided(comparison, row, other, pairs)] };
}

const worstRatio = ([own, other]: Pair) => other.earliest / own.latest;
const measuredRatio = ([own, other]: Pair) => (other.seconds ?? other.earliest) / (own.seconds ?? own.latest);
const bestRatio = ([own, other]: Pair) => other.latest / own.earliest;

function showGain(ratios: readonly number[]): boolean {
  const log = trimmedMean(ratios.map(Math.log));
  return (
    ratios.every((ratio) => ratio >= CLEAR_SPEED_UP) ||
    (log?.low != null && log.low > 0 && log.mean >= Math.log(MIN_SPEED_UP))
  );
}

function showNoGain(ratios: readonly number[]): boolean {
  const high = trimmedMean(ratios.map(Math.log))?.high;
  return ratios.every((ratio) => ratio < MIN_SPEED_UP) || (high != null && high < Math.log(MIN_SPEED_UP));
}

function whyUndecided(comparison: Comparison, row: Row, other: Row, pairs: readonly Pair[]): Doubt {
  const { target, plan, command } = comparison;
  const missing = [row, other].find(({ seconds }) => seconds === null);
  if (missing !== undefined) {
    const reason = `the training of ${missing.name} ends before the target, and too soon to compare`;
    return { code: 'RUN_TOO_SHORT', reason, ...missRemedy(comparison) };
  }
  const isOpen = (pair: Pair) =>
    (worstRatio(pair) < MIN_SPEED_UP && !(bestRatio(pair) < MIN_SPEED_UP)) ||
    (worstRatio(pair) < CLEAR_SPEED_UP && measuredRatio(pair) >= CLEAR_SPEED_UP);
  const isCoarse = ({ earliest, latest }: SeedResult) =>
    plan.lengths !== 'searched' || latest > SEARCHED_RANGE * earliest;
  const open = pairs.filter((pair) => isOpen(pair) && pair.some(isCoarse));
  const names = `${row.name} and ${other.name}`;
  if (2 * open.length <= pairs.length) {
    const reason =
      pairs.length === 1
        ? `one seed is too few for so small a difference between ${names}`
        : `the spread of seeds can explain the difference between ${names}`;
    return { code: 'SEED_SPREAD', reason, ...seedRemedy(comparison, pairs.length) };
  }
  if (open.flat().some(({ isNoisy }) => isNoisy)) {
    const reason = `${target.metric} is too noisy to compare ${names}`;
    const advice = 'log a validation score under that name, also after finish';
    return { code: 'SCORES_NOISY', reason, advice, flags: {}, needsPlaceholder: !countsCompleteRuns(comparison) };
  }
  if (!countsCompleteRuns(comparison)) {
    const reason = `the scores are too far apart to compare ${names}`;
    return { code: 'SCORES_SPARSE', reason, advice: `log ${target.metric} more often`, flags: {} };
  }
  const isSingle = plan.lengths !== 'searched' && plan.lengths.length === 1;
  const reason = `${isSingle ? 'one length is too few' : 'the lengths are too far apart'} to compare ${names}`;
  if (plan.lengths !== 'searched') return { code: 'LENGTHS_SPARSE', reason, flags: { lengths: false } };
  if (command !== undefined)
    return { code: 'LENGTHS_SPARSE', reason, advice: "count the script's length in steps", flags: {} };
  return {
    code: 'TARGET_TRIVIAL',
    reason: 'a few steps reach the target',
    advice: 'choose a harder target',
    flags: {},
  };
}
