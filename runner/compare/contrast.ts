import type { Comparison, Doubt } from './comparison.ts';
import { extrapolatedSeconds } from './crossing.ts';
import { finerLengths, longerLengths, ownLengths } from './lengths.ts';
import { costOf, type Row, type SeedResult } from './rows.ts';
import { scheduleDoubt } from './schedules.ts';
import { trimmedMean } from './trimmed-mean.ts';

/** A smaller speed-up is not worth having. */
const MIN_SPEED_UP = 1.1;
/** Without a confidence interval, each seed needs this speed-up, which is more than seeds usually differ. */
const CLEAR_SPEED_UP = 1.25;
const MIN_SUGGESTED_SEEDS = 5;

export interface SpeedUp {
  readonly factor: number;
  /** Whether the other system has missed the target, so that it needs longer than it has trained. */
  readonly isLowerBound: boolean;
}

/** Whether one row is faster than another. That is only known if there are no doubts. */
export interface Contrast {
  readonly isFaster: boolean;
  readonly doubts: readonly Doubt[];
}

type Pair = readonly [own: SeedResult, other: SeedResult];

export function speedUpOf(row: Row, other: Row): SpeedUp | null {
  if (!row.seconds?.mean || row.replica !== other.replica) return null;
  const { mean } = other.seconds ?? costOf(other.results, ({ seconds, earliest }) => seconds ?? earliest)!;
  return { factor: mean / row.seconds.mean, isLowerBound: other.seconds === null };
}

/** Compares two rows seed by seed. The answer has to hold wherever in their ranges the true times are. */
export function contrast(comparison: Comparison, row: Row, other: Row): Contrast {
  const bounded = (result: SeedResult) =>
    result.seconds !== null || result.isNoisy || result.run.length !== null
      ? result
      : { ...result, earliest: Math.max(result.earliest, extrapolatedSeconds(result.byTime, comparison.target)) };
  const pairs = row.results.flatMap((own) =>
    other.results.filter(({ run }) => run.seed === own.run.seed).map((each): Pair => [bounded(own), bounded(each)]),
  );
  const isFaster = showGain(pairs.map(worstRatio));
  const isDecided = isFaster || showNoGain(pairs.map(bestRatio));
  const applies = ({ system = row.system.name, onlyFlatters }: Doubt) =>
    system === row.system.name && (isFaster || !isDecided || !onlyFlatters);
  const schedule =
    comparison.lengths.length === 0 ? scheduleDoubt(comparison, row, other, isDecided && !isFaster) : null;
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
  const { target, lengths, moreScores } = comparison;
  const missing = [row, other].find(({ seconds }) => seconds === null);
  if (missing !== undefined) {
    const reason = `the training of ${missing.name} ends before the target, and too soon to compare`;
    return { code: 'RUN_TOO_SHORT', reason, flags: longerLengths(comparison) };
  }
  const isOpen = (pair: Pair) =>
    (worstRatio(pair) < MIN_SPEED_UP && !(bestRatio(pair) < MIN_SPEED_UP)) ||
    (worstRatio(pair) < CLEAR_SPEED_UP && measuredRatio(pair) >= CLEAR_SPEED_UP);
  const open = pairs.filter(isOpen);
  if (2 * open.length <= pairs.length) {
    const flags = { seeds: `${Math.max(MIN_SUGGESTED_SEEDS, 2 * pairs.length)}` };
    return {
      code: 'SEED_SPREAD',
      reason: `the spread of seeds can explain the difference between ${row.name} and ${other.name}`,
      flags,
    };
  }
  const range = rangeText(Math.min(...open.map(worstRatio)), Math.max(...open.map(bestRatio)));
  const effect = `the speed-up of ${row.name} over ${other.name} may be ${range}`;
  if (open.flat().some(({ isNoisy }) => isNoisy)) {
    const advice = 'log a validation score under that name, also after finish';
    return {
      code: 'SCORES_NOISY',
      reason: `${target.metric} is so noisy that ${effect}`,
      advice,
      flags: lengths.length > 0 ? {} : ownLengths(comparison),
    };
  }
  if (lengths.length > 0)
    return {
      code: 'LENGTHS_SPARSE',
      reason: `with other lengths, ${effect}`,
      flags: finerLengths(comparison, open.flat()),
    };
  return { code: 'SCORES_SPARSE', reason: `the scores are so far apart that ${effect}`, ...moreScores };
}

function rangeText(low: number, high: number): string {
  if (!Number.isFinite(high)) return low > 0 ? `as low as ${low.toFixed(1)}` : 'anything';
  return `anywhere from ${low.toFixed(1)} to ${high.toFixed(1)}`;
}
