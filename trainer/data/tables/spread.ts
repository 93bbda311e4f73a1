/** The smallest limit, in standard deviations, at which standardized values are clipped. */
export const MIN_CLIP_DEVIATIONS = 10;
/** A single value closer to the mean than this many standard deviations is never reported. */
export const MIN_OUTLIER_DEVIATIONS = 6;
/** New values are out of range if they are this many times further from the mean than any training value. */
const RANGE_MARGIN = 1.5;
/** Outliers lie at least this many times further from the median than every other value. */
const OUTLIER_GAP = 8;
/** Outliers make up at most this share of a column, or two cells. A larger group is part of the distribution. */
const MAX_OUTLIER_SHARE = 0.02;
/**
 * For each outlier, a column needs this many other values that differ from the median. Otherwise the column, such as
 * one that is mostly zero, has no scale to compare outliers with.
 */
const MIN_INLIERS_PER_OUTLIER = 10;

/** The median of a longer column is estimated from this many evenly spaced values. */
const MAX_SAMPLE = 4096;

export interface Moments {
  readonly mean: number;
  readonly deviation: number;
}

export interface Spread extends Moments {
  /** The greatest distance from the mean, in standard deviations. */
  readonly maxDeviations: number;
  readonly missing: boolean;
}

export function momentsOf(values: Float64Array): Moments {
  const mean = meanOf(values);
  let squares = 0;
  for (const value of values) squares += (value - mean) ** 2;
  return { mean, deviation: Math.sqrt(squares / values.length) };
}

export function meanOf(values: Float64Array): number {
  let sum = 0;
  for (const value of values) sum += value;
  return sum / values.length;
}

/**
 * The statistics of a column, or null if it has no values. Isolated outliers are excluded, because a single one would
 * otherwise compress all other values into a point.
 *
 * @param cells the number of values, including the missing ones
 */
export function spreadOf(values: Float64Array, cells: number): Spread | null {
  if (values.length === 0) return null;
  const missing = values.length < cells;
  const all = describe(values);
  // This check avoids the sort for most columns. Outliers either stand out or inflate the standard deviation.
  const isOrdinary = all.maxDeviations < MIN_CLIP_DEVIATIONS && all.meanDeviations > 0.6;
  const { mean, deviation, maxDeviations } = isOrdinary ? all : describe(withoutOutliers(values));
  return { mean, deviation, maxDeviations: Math.ceil(10 * maxDeviations) / 10, missing };
}

/** Returns the number of standard deviations beyond which a value is out of range. The result is at least `least`. */
export function rangeLimit(maxDeviations: number, least: number): number {
  return Math.max(least, Math.ceil(RANGE_MARGIN * maxDeviations));
}

/** Returns the limit to which standardized values are clipped. Without `maxDeviations`, values are not clipped. */
export function clipLimit(maxDeviations: number | undefined): number {
  return maxDeviations === undefined ? Number.POSITIVE_INFINITY : rangeLimit(maxDeviations, MIN_CLIP_DEVIATIONS);
}

/** Returns how many of a column's values can be isolated outliers. */
export function maxOutliers(values: number): number {
  return Math.max(2, MAX_OUTLIER_SHARE * values);
}

export function clipped(value: number, limit: number): number {
  return Math.max(-limit, Math.min(limit, value));
}

function describe(values: Float64Array): Moments & { maxDeviations: number; meanDeviations: number } {
  const { mean, deviation } = momentsOf(values);
  let greatest = 0;
  let sum = 0;
  for (const value of values) {
    const distance = Math.abs(value - mean);
    greatest = Math.max(greatest, distance);
    sum += distance;
  }
  return { mean, deviation, maxDeviations: greatest / deviation, meanDeviations: sum / values.length / deviation };
}

function withoutOutliers(values: Float64Array): Float64Array {
  const stride = Math.ceil(values.length / MAX_SAMPLE);
  const sample = new Float64Array(Math.ceil(values.length / stride)).map((_, at) => values[at * stride]!).sort();
  const median = sample[sample.length >> 1]!;
  const sampled = sample.map((value) => Math.abs(value - median)).sort();
  const tailFrom = (quantile: number) => distancesFrom(values, median, sampled[Math.floor(quantile * sampled.length)]!);
  const allowed = maxOutliers(values.length);
  // Only the tail of the distances needs sorting. The shorter one mostly holds all outliers and the value below them.
  const shorter = tailFrom(0.96);
  const distances = shorter.length > allowed + 1 ? shorter : tailFrom(0.75);
  let varying = 0;
  for (let at = 0; at < values.length; at++) if (values[at] !== median) varying++;
  const most = Math.min(allowed, varying / (MIN_INLIERS_PER_OUTLIER + 1), distances.length - 1);
  for (let outliers = Math.floor(most); outliers > 0; outliers--) {
    const bound = distances.at(-outliers - 1)!;
    if (distances.at(-outliers)! > OUTLIER_GAP * bound) {
      return values.filter((value) => Math.abs(value - median) <= bound);
    }
  }
  return values;
}

/** Returns the distances from `center` that are at least `cutoff`, in ascending order. */
function distancesFrom(values: Float64Array, center: number, cutoff: number): Float64Array {
  const tail: number[] = [];
  for (let at = 0; at < values.length; at++) {
    const distance = Math.abs(values[at]! - center);
    if (distance >= cutoff) tail.push(distance);
  }
  return new Float64Array(tail).sort();
}
