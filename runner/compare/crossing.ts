import type { LoggedTarget } from '../../src/config/metrics.ts';
import type { Point } from '../results/report/curves.ts';
import { sum } from '../results/report/over-peers.ts';
import { spread } from '../results/summary/summary.ts';
import type { Crossing } from './comparison.ts';

/** A mean score within this many standard errors of the target may be on either side of it. */
export const NOISE_DEVIATIONS = 2;
/** One that beats the target by this many has reached it, even if later scores are worse. Many means are tried. */
const CERTAIN_DEVIATIONS = 4;
/** Noise changes during a run, so it is measured on this many scores on each side. */
const NOISE_WINDOW = 20;
/** For normal noise with a deviation of 1: the mean positive part of a difference, and the median size of a second one. */
const UNIT_NOISE = { setback: 0.564, bend: 1.652 };

/** Returns how far a score is from the target. It is not positive if the score meets it. */
export function shortfallOf(score: number | null, { value, better }: LoggedTarget): number {
  if (score === null) return Number.POSITIVE_INFINITY;
  return better === 'lower' ? score - value : value - score;
}

/** Estimates the standard deviation of the scores around an index. A curve that is monotonic or smooth has none. */
export function noiseOf(curve: readonly Point[], target: LoggedTarget, around: number): number {
  const differences = (values: readonly number[]) => values.slice(1).map((value, index) => value - values[index]!);
  // In a short curve, the rise after overfitting would pass for noise.
  const end = around + (curve.length < NOISE_WINDOW ? 2 : NOISE_WINDOW);
  const window = curve.slice(Math.max(0, around - NOISE_WINDOW), end);
  const changes = differences(window.map(({ y }) => shortfallOf(y, target)));
  const bend = spread(differences(changes).map(Math.abs))?.median;
  if (bend === undefined) return 0;
  const setback = sum(changes.map((change) => Math.max(0, change))) / changes.length;
  return Math.min(setback / UNIT_NOISE.setback, bend / UNIT_NOISE.bend);
}

/**
 * Finds where a curve's trend crosses the target, as CUSUM finds a change point: the cumulative shortfall peaks there, and one
 * lucky score hardly moves that peak.
 */
export function crossingOf(curve: readonly Point[], target: LoggedTarget): Crossing {
  const first = curve.findIndex(({ y }) => shortfallOf(y, target) <= 0);
  const noise = noiseOf(curve, target, first < 0 ? curve.length : first);
  const sums = [0];
  let peak = 0;
  const isBelowPeak = (index: number, deviations: number) =>
    index !== peak && sums[peak]! - sums[index]! >= deviations * noise * Math.sqrt(Math.abs(index - peak));
  for (const [index, { y }] of curve.entries()) {
    sums.push(sums[index]! + shortfallOf(y, target));
    if (sums[index + 1]! > sums[peak]!) peak = index + 1;
    if (isBelowPeak(index + 1, CERTAIN_DEVIATIONS)) break;
  }
  const isPlausible = (_: number, index: number) => !isBelowPeak(index, NOISE_DEVIATIONS);
  let low = sums.findIndex(isPlausible);
  const high = sums.findLastIndex(isPlausible);
  // A score that has met the target may be a real optimum, even if the trend never gets there.
  if (peak === curve.length && first >= 0) low = Math.min(low, first);
  return {
    seconds: curve[peak]?.x ?? null,
    earliest: curve[low - 1]?.x ?? 0,
    latest: curve[high]?.x ?? Number.POSITIVE_INFINITY,
    isNoisy: low < high,
    ...(low === high && convexRange(curve.slice(Math.max(0, peak - 2), peak + 1), target)),
  };
}

/** If progress slows down over three scores, the crossing lies between the first segment's extension and the second segment. */
function convexRange(points: readonly Point[], target: LoggedTarget): Pick<Crossing, 'earliest' | 'latest'> | null {
  if (points.length < 3) return null;
  const [first, last, met] = points.map(({ x, y }) => ({ x, y: shortfallOf(y, target) })) as [Point, Point, Point];
  const [before, after] = [(first.y - last.y) / (last.x - first.x), (last.y - met.y) / (met.x - last.x)];
  const isConvex = met.y <= 0 && after > 0 && before >= after;
  return isConvex ? { earliest: last.x + last.y / before, latest: last.x + last.y / after } : null;
}

/** Returns when more than half of the peers have crossed. */
export function majorityCrossing(peers: readonly Crossing[]): Crossing {
  const majority = (key: 'seconds' | 'earliest' | 'latest') =>
    peers.map((each) => each[key] ?? Number.POSITIVE_INFINITY).sort((a, b) => a - b)[peers.length >> 1]!;
  const seconds = majority('seconds');
  return {
    seconds: Number.isFinite(seconds) ? seconds : null,
    earliest: majority('earliest'),
    latest: majority('latest'),
    isNoisy: peers.some(({ isNoisy }) => isNoisy),
  };
}

/**
 * Returns the earliest time at which a curve that has missed the target could reach it. Progress slows down during training, so
 * the steepest line from an earlier score to the last one is optimistic. It is followed for at most as long as the run took.
 */
export function extrapolatedSeconds(curve: readonly Point[], target: LoggedTarget): number {
  const last = curve.at(-1);
  if (last === undefined) return 0;
  const shortfall = shortfallOf(last.y, target);
  const slope = Math.max(
    ...curve.filter(({ x }) => x < last.x).map(({ x, y }) => (shortfallOf(y, target) - shortfall) / (last.x - x)),
  );
  return last.x + (slope > 0 ? Math.min(last.x, Math.max(0, shortfall) / slope) : 0);
}
