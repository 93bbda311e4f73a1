/** Decides with few runs whether a trial reaches the target sooner than the best one so far. */
import type { Outcome } from './coordinate-search.ts';

/** Times that differ by less than this factor are equal. */
const SAME_TIME = 1.02;
/** Scores are equal if they differ by less than this fraction of their distance from the target. */
const SAME_SCORE = 0.03;
/** A run that is meant to take as long as the best trial may be this much faster, because lengths are rounded. */
const NEARLY_AS_LONG = 1.05;
/** A winner's next run is shorter by this factor, which is squared with each run that meets the target. */
const SHORTENING = 1.5;
/** A time is interpolated between lengths that differ by at most this factor. */
const MAX_GAP = 2.3;
/** A run is at most this many times as long as the one before, because its cost grows with its length. */
const MAX_LENGTHENING = 3;

/** What a race needs to know about a run. */
export interface Lap {
  /** Null if the workload has run as it is. */
  readonly length: number | null;
  readonly seconds: number;
  /** At most zero if the run has met the target, and infinite if it has no score. */
  readonly shortfall: number;
}

/** What the runs of a trial show. */
export interface Standing {
  /** The shortest run that has met the target, or else the longest. */
  readonly lap: Lap;
  /** The estimated time to target and its length. Null if no run has met the target. */
  readonly seconds: number | null;
  readonly length: number | null;
}

export interface Track {
  run(length: number | null): Promise<Lap>;
  /** Returns the nearest length that a run may have. */
  round(length: number): number;
  /** Whether a trial that meets the target always gets a shorter run. Scores that have leveled off hide which is faster. */
  readonly isThorough: boolean;
}

export function standingOf(laps: readonly Lap[]): Standing {
  const { met, missed } = bracketOf(laps);
  if (met === undefined) return { lap: missed!, seconds: null, length: null };
  if (missed === undefined || !Number.isFinite(missed.shortfall))
    return { lap: met, seconds: met.seconds, length: met.length };
  // Scores are about linear in the logarithm of the length.
  const share = missed.shortfall / (missed.shortfall - met.shortfall);
  const between = (from: number, to: number) => (from > 0 ? from * (to / from) ** share : to);
  return { lap: met, seconds: between(missed.seconds, met.seconds), length: between(missed.length!, met.length!) };
}

/** Runs a trial, first with the length of the best one, and then only as long as it may win. */
export async function race(track: Track, best: Standing): Promise<Outcome> {
  const laps = [await track.run(best.lap.length)];
  const first = laps[0]!;
  const mayEnd = !track.isThorough || first.shortfall > 0;
  if (mayEnd && isSame(first, best.lap)) return 'same';
  const isBeaten =
    first.shortfall >= best.lap.shortfall && (best.seconds === null || first.seconds >= best.lap.seconds);
  if ((mayEnd && isBeaten) || !Number.isFinite(first.shortfall)) return 'worse';
  while (first.length !== null) {
    const wanted = nextLength(laps, best);
    const length = wanted === null ? null : track.round(wanted);
    if (length === null || laps.some((lap) => lap.length === length)) break;
    laps.push(await track.run(length));
  }
  return isAhead(standingOf(laps), best) ? 'better' : 'worse';
}

/** Trials are ranked by their time, and then by their score. */
export function isAhead(own: Standing, best: Standing): boolean {
  const [ours, theirs] = [own.seconds ?? Number.POSITIVE_INFINITY, best.seconds ?? Number.POSITIVE_INFINITY];
  const isTie = ours === theirs || (own.length === best.length && areSameTime(ours, theirs));
  return isTie ? own.lap.shortfall < best.lap.shortfall : ours < theirs;
}

function nextLength(laps: readonly Lap[], { seconds: toBeat }: Standing): number | null {
  const { met, missed } = bracketOf(laps);
  const lengthFor = ({ length, seconds }: Lap) => (length! * toBeat!) / seconds;
  if (missed !== undefined && toBeat !== null && missed.seconds * NEARLY_AS_LONG >= toBeat) return null;
  if (met === undefined) {
    if (toBeat === null || !Number.isFinite(missed!.shortfall)) return null;
    return Math.min(lengthFor(missed!), MAX_LENGTHENING * missed!.length!);
  }
  if (missed !== undefined)
    return met.length! > MAX_GAP * missed.length! ? Math.sqrt(met.length! * missed.length!) : null;
  const shorter = met.length! / SHORTENING ** (2 ** (laps.length - 1));
  return toBeat === null ? shorter : Math.min(shorter, lengthFor(met));
}

/** Returns the shortest run that has met the target, and the longest one before it. */
function bracketOf(laps: readonly Lap[]): { met: Lap | undefined; missed: Lap | undefined } {
  const sorted = laps.toSorted((a, b) => a.length! - b.length!);
  const index = sorted.findIndex(({ shortfall }) => shortfall <= 0);
  return { met: sorted[index], missed: index < 0 ? sorted.at(-1) : sorted[index - 1] };
}

function isSame(own: Lap, best: Lap): boolean {
  const isSameScore = Math.abs(own.shortfall - best.shortfall) <= SAME_SCORE * Math.abs(best.shortfall);
  return isSameScore && areSameTime(own.seconds, best.seconds);
}

function areSameTime(one: number, other: number): boolean {
  return Math.max(one, other) <= SAME_TIME * Math.min(one, other);
}
