import type { Standardizer } from '../../src/kernels/standardize.ts';
import type { NumbersPreparation } from '../data/arrays/numbers-preparation.ts';
import { elementCount } from '../models/layers/layer.ts';
import type { RawSamples } from './samples.ts';

/** A value this many standard deviations from the training mean is probably in another unit, or a placeholder. */
const MAX_DEVIATIONS = 10;
const MAX_WARNINGS = 10;

/** Returns a warning for each array column that has non-finite values or values far from the training data. */
export function arrayWarnings(
  file: string,
  samples: RawSamples,
  input: NumbersPreparation,
  standardizer: Standardizer,
): string[] {
  const { mean, deviation, shape } = input;
  const columns = shape.length === 1 ? shape[0]! : 1;
  const far = new Uint32Array(columns);
  const nonFinite = new Uint32Array(columns);
  const scores = new Float32Array(elementCount(shape));
  let isFitting = true;
  for (let index = 0; index < samples.count; index++) {
    const values = samples.valuesOf(index);
    if (standardizer.write(values, scores, 0, MAX_DEVIATIONS) === 0) continue;
    isFitting = false;
    for (let at = 0; at < values.length; at++) {
      const distance = Math.abs(values[at]! - mean[at % mean.length]!) / deviation[at % deviation.length]!;
      if (!Number.isFinite(distance)) nonFinite[at % columns]!++;
      else if (distance > MAX_DEVIATIONS) far[at % columns]!++;
    }
  }
  if (isFitting) return [];
  const perColumn = (samples.count * scores.length) / columns;
  const describe = (counts: Uint32Array, problem: string) =>
    Array.from(counts).flatMap((count, column) => {
      const place = columns === 1 ? file : `${file}: column ${column + 1}`;
      return count === 0 ? [] : [`${place}: ${count} of ${perColumn} values ${problem}`];
    });
  const warnings = [
    ...describe(far, `are more than ${MAX_DEVIATIONS} standard deviations from the training mean; check their unit`),
    ...describe(nonFinite, 'are NaN or infinite and are replaced by the training mean'),
  ];
  if (warnings.length <= MAX_WARNINGS) return warnings;
  return [...warnings.slice(0, MAX_WARNINGS), `${file}: ${warnings.length - MAX_WARNINGS} more warnings of this kind`];
}
