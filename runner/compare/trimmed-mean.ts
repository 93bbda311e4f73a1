/** A mean with its 95% confidence interval. The bounds are null if there are too few values. */
export interface Estimate {
  readonly mean: number;
  readonly low: number | null;
  readonly high: number | null;
}

/** The minimum number of runs for dropping the fastest and the slowest. */
export const MIN_RUNS_TO_TRIM = 5;

/**
 * The mean without the smallest and largest value, as in MLPerf Training. A miss counts as infinity, so one miss among
 * five or more runs is dropped. The interval follows Tukey and McLaughlin (Sankhya A 25, 1963).
 *
 * @returns null if a miss remains after trimming
 */
export function trimmedMean(values: readonly number[]): Estimate | null {
  const sorted = values.toSorted((a, b) => a - b);
  const dropped = sorted.length >= MIN_RUNS_TO_TRIM ? 1 : 0;
  const kept = sorted.slice(dropped, sorted.length - dropped);
  if (kept.length === 0 || !kept.every(Number.isFinite)) return null;
  const mean = meanOf(kept);
  if (kept.length === 1) return { mean, low: null, high: null };
  // Winsorize: replace each dropped value with the nearest kept one.
  const winsorized = sorted.map((value) => Math.min(kept.at(-1)!, Math.max(kept[0]!, value)));
  const center = meanOf(winsorized);
  const variance = winsorized.reduce((sum, value) => sum + (value - center) ** 2, 0) / (winsorized.length - 1);
  const margin = (studentT(kept.length - 1) * Math.sqrt(variance * winsorized.length)) / kept.length;
  return { mean, low: mean - margin, high: mean + margin };
}

/** The standard error of the plain mean. It needs two values. */
export function standardError(values: readonly number[]): number {
  const mean = meanOf(values);
  return Math.sqrt(meanOf(values.map((value) => (value - mean) ** 2)) / (values.length - 1));
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

/** The 97.5% quantiles of Student's t for 1 to 10 degrees of freedom. */
const T_QUANTILES = [12.706, 4.303, 3.182, 2.776, 2.571, 2.447, 2.365, 2.306, 2.262, 2.228];
/** The 97.5% quantile of the normal distribution. */
const NORMAL = 1.95996;

/** The 97.5% quantile of Student's t. Beyond the table, it uses Abramowitz and Stegun, formula 26.7.5. */
function studentT(freedom: number): number {
  const z = NORMAL;
  return (
    T_QUANTILES[freedom - 1] ??
    z + (z ** 3 + z) / (4 * freedom) + (5 * z ** 5 + 16 * z ** 3 + 3 * z) / (96 * freedom ** 2)
  );
}
