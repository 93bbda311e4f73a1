import { type Dataset, readTargets, sampleSize } from '../dataset.ts';
import { misreadError } from '../reference.ts';
import {
  MIN_CLIP_DEVIATIONS,
  MIN_OUTLIER_DEVIATIONS,
  type Moments,
  maxOutliers,
  rangeLimit,
} from '../tables/spread.ts';
import { statistics, truncated } from '../tables/wording.ts';
import type { Part } from './array-pairs.ts';
import { corrupt, type NpyArray } from './npy-array.ts';
import type { NumbersPreparation } from './numbers-preparation.ts';

const MAX_WARNINGS = 20;

/** The statistics of one column of the shared data, in the units of the file. */
interface Reference extends Moments {
  /** Values that are more than this many standard deviations from the mean are reported. */
  readonly limit: number;
}

/**
 * Returns a warning for each column of a peer's private samples or regression targets that has values far outside the
 * range of the shared data set. The threshold is the same as for tables. Samples with several dimensions are checked as
 * a single column, because they are also standardized as one.
 *
 * @param mayRefuse Whether to throw CONFIG_INVALID for a column in which a table would have too many values clipped.
 * @throws DATA_CORRUPT if a target is not finite
 */
export function outlierWarnings(shared: Dataset, input: NumbersPreparation, own: Part, mayRefuse: boolean): string[] {
  const { train } = shared;
  const columns = input.shape.length === 1 ? input.shape[0]! : 1;
  const inputScales = Array.from({ length: columns }, (_, column) => ({
    mean: input.mean[column % input.mean.length]!,
    deviation: input.deviation[column % input.deviation.length]!,
  }));
  const readSample = (index: number, into: Float32Array) => train.read(index, into, 0);
  const inputReferences = referencesOf(train.count, sampleSize(shared), readSample, inputScales);
  const warnings = columnWarnings(own.samples, own.rows, inputReferences, mayRefuse);
  if (shared.task === 'regression') {
    const readTarget = (index: number, into: Float32Array) => readTargets(train, index, into, 0);
    const targetReferences = referencesOf(train.count, shared.targetSize, readTarget, shared.preparation!.scale!);
    requireFiniteTargets(own.targets, own.rows);
    warnings.push(...columnWarnings(own.targets, own.rows, targetReferences, mayRefuse));
  }
  return truncated(warnings, MAX_WARNINGS, `warnings about values in ${own.samples.file}`);
}

/**
 * Measures each column of the shared data. The stored `scales` are not enough, because they are 0 and 1 for data that
 * already lies between -1 and 1, and because they do not record the range.
 *
 * @param read writes the `size` standardized values of one sample
 */
function referencesOf(
  count: number,
  size: number,
  read: (index: number, into: Float32Array) => void,
  scales: readonly Moments[],
): Reference[] {
  const columns = scales.map(() => ({ sum: 0, squares: 0, min: Infinity, max: -Infinity }));
  const sample = new Float32Array(size);
  for (let index = 0; index < count; index++) {
    read(index, sample);
    for (let at = 0; at < size; at++) {
      const value = sample[at]!;
      const column = columns[at % columns.length]!;
      column.sum += value;
      column.squares += value * value;
      column.min = Math.min(column.min, value);
      column.max = Math.max(column.max, value);
    }
  }
  const values = (count * size) / columns.length;
  return columns.map(({ sum, squares, min, max }, at) => {
    const scale = scales[at]!;
    const mean = sum / values;
    // A constant column has no spread to compare with, so use the deviation that it is standardized with.
    const deviation = min === max ? 1 : Math.sqrt(Math.max(0, squares / values - mean * mean)) || 1;
    return {
      mean: scale.mean + scale.deviation * mean,
      deviation: scale.deviation * deviation,
      limit: rangeLimit(Math.max(max - mean, mean - min) / deviation, MIN_OUTLIER_DEVIATIONS),
    };
  });
}

/** Unlike an input, a target that is NaN or infinite cannot be replaced by the mean. It makes the loss NaN. */
function requireFiniteTargets({ file, shape, values }: NpyArray, rows: Uint32Array): void {
  const size = values.length / shape[0]!;
  const isFiniteRow = (row: number) =>
    Array.from({ length: size }, (_, at) => Number(values[row * size + at])).every(Number.isFinite);
  const invalid = rows.filter((row) => !isFiniteRow(row)).sort();
  if (invalid.length === 0) return;
  const problem = `the target is NaN or infinite in ${invalid.length} of ${rows.length} rows, first at row ${invalid[0]! + 1}`;
  throw corrupt(file, 'targets', problem, 'remove these rows');
}

function columnWarnings(
  array: NpyArray,
  rows: Uint32Array,
  references: readonly Reference[],
  mayRefuse: boolean,
): string[] {
  const values = array.values as ArrayLike<number>;
  const size = values.length / array.shape[0]!;
  const outliers = references.map(() => ({ count: 0, far: 0, distance: 0, row: 0, value: 0 }));
  for (const row of rows) {
    for (let at = 0; at < size; at++) {
      const value = values[row * size + at]!;
      const { mean, deviation, limit } = references[at % references.length]!;
      const distance = Math.abs(value - mean) / deviation;
      // NaN and infinite inputs count as missing, and are replaced by the mean.
      if (!Number.isFinite(distance) || distance <= limit) continue;
      const worst = outliers[at % references.length]!;
      worst.count++;
      if (distance > MIN_CLIP_DEVIATIONS) worst.far++;
      if (distance > worst.distance) Object.assign(worst, { distance, row, value });
    }
  }
  const total = (rows.length * size) / references.length;
  return outliers.flatMap(({ count, far, row, value }, column) => {
    if (count === 0) return [];
    const reference = references[column]!;
    const place = references.length === 1 ? array.file : `${array.file}: column ${column + 1}`;
    const problem =
      `${place}: ${count} of ${total} values ${count === 1 ? 'is' : 'are'} more than ${reference.limit} standard ` +
      `deviations from the mean, such as ${Number(value.toPrecision(6))} at row ${row + 1} ` +
      `(the reference data has ${statistics(reference)})`;
    if (mayRefuse && far > maxOutliers(total)) throw misreadError(problem);
    return `${problem}; check the unit, or correct such values`;
  });
}
