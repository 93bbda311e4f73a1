import type { NumbersPreparation } from '../data/arrays/numbers-preparation.ts';

/** A value this many standard deviations from the training mean is probably in another unit, or a placeholder. */
const MAX_DEVIATIONS = 10;
const MAX_WARNINGS = 10;

/** Returns a warning for each array column that has non-finite values or values far from the training data. */
export function arrayWarnings(file: string, values: ArrayLike<number>, input: NumbersPreparation): string[] {
  const { mean, deviation, shape } = input;
  const columns = shape.length === 1 ? shape[0]! : 1;
  const far = new Uint32Array(columns);
  const nonFinite = new Uint32Array(columns);
  for (let at = 0; at < values.length; at++) {
    const distance = Math.abs(values[at]! - mean[at % mean.length]!) / deviation[at % deviation.length]!;
    if (!Number.isFinite(distance)) nonFinite[at % columns]!++;
    else if (distance > MAX_DEVIATIONS) far[at % columns]!++;
  }
  const describe = (counts: Uint32Array, problem: string) =>
    Array.from(counts).flatMap((count, column) => {
      const place = columns === 1 ? file : `${file}: column ${column + 1}`;
      return count === 0 ? [] : [`${place}: ${count} of ${values.length / columns} values ${problem}`];
    });
  const warnings = [
    ...describe(far, `are more than ${MAX_DEVIATIONS} standard deviations from the training mean; check their unit`),
    ...describe(nonFinite, 'are NaN or infinite and are replaced by the training mean'),
  ];
  if (warnings.length <= MAX_WARNINGS) return warnings;
  return [...warnings.slice(0, MAX_WARNINGS), `${file}: ${warnings.length - MAX_WARNINGS} more warnings of this kind`];
}
