/** A mean, and where it lies in 95 of 100 repetitions; the ends are null where there is too little to tell. */
export interface Estimate {
  readonly mean: number;
  readonly low: number | null;
  readonly high: number | null;
}

/** Of fewer runs none is dropped: what is left would say nothing. */
const LEAST_TO_DROP = 5;

/** Whether more runs cannot change that there is no mean of so many in all: only one may miss. */
export function isSettled(values: readonly number[], all: number): boolean {
  return all >= LEAST_TO_DROP && values.filter((value) => !Number.isFinite(value)).length > 1;
}

/**
 * The rule of MLPerf Training: the fastest and the slowest run are dropped, and the others averaged. A miss counts as endless, so
 * that one among five or more is dropped. The interval is that of a trimmed mean (Tukey and McLaughlin, Sankhya A 25, 1963).
 *
 * @returns null where what is left has a miss
 */
export function trimmedMean(values: readonly number[]): Estimate | null {
  const sorted = values.toSorted((a, b) => a - b);
  const dropped = sorted.length >= LEAST_TO_DROP ? 1 : 0;
  const kept = sorted.slice(dropped, sorted.length - dropped);
  if (kept.length === 0 || !kept.every(Number.isFinite)) return null;
  const mean = meanOf(kept);
  if (kept.length === 1) return { mean, low: null, high: null };
  // Those dropped count as their neighbors.
  const drawnIn = sorted.map((value) => Math.min(kept.at(-1)!, Math.max(kept[0]!, value)));
  const center = meanOf(drawnIn);
  const variance = drawnIn.reduce((sum, value) => sum + (value - center) ** 2, 0) / (drawnIn.length - 1);
  const reach = (studentT(kept.length - 1) * Math.sqrt(variance * drawnIn.length)) / kept.length;
  return { mean, low: mean - reach, high: mean + reach };
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

/** The 97.5 % quantile of Student's t for 1, 2, 3... degrees of freedom, and of the normal distribution. */
const FEW = [12.706, 4.303, 3.182, 2.776, 2.571, 2.447, 2.365, 2.306, 2.262, 2.228];
const NORMAL = 1.95996;

/** From eleven degrees on by the series of Abramowitz and Stegun, 26.7.5. */
function studentT(freedom: number): number {
  const z = NORMAL;
  return (
    FEW[freedom - 1] ?? z + (z ** 3 + z) / (4 * freedom) + (5 * z ** 5 + 16 * z ** 3 + 3 * z) / (96 * freedom ** 2)
  );
}
