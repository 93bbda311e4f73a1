import * as z from 'zod';
import { countProgress } from '../../../src/support/progress.ts';
import { corrupt, type NpyArray } from './npy-array.ts';

const MAX_DIMENSIONS = 8;
const MAX_NUMBERS = 65_536;
/** Progress is counted in steps of about this many values. */
const COUNTED_VALUES = 2 ** 22;

/**
 * Numeric array input, standardized as (value - mean) / deviation. One-dimensional samples have statistics per column.
 * Other samples have a single mean and deviation.
 */
export const numbersPreparationSchema = z.strictObject({
  kind: z.literal('numbers'),
  shape: z.array(z.int().positive()).min(1).max(MAX_DIMENSIONS),
  mean: z.array(z.number()).min(1).max(MAX_NUMBERS),
  deviation: z.array(z.number().positive()).min(1).max(MAX_NUMBERS),
});

export type NumbersPreparation = z.infer<typeof numbersPreparationSchema>;

/** Writes one standardized sample. NaN and infinite values are replaced by the mean. */
export function writeNumbers(
  values: ArrayLike<number>,
  from: number,
  { mean, deviation, shape }: NumbersPreparation,
  into: Float32Array,
  offset: number,
): void {
  const size = shape.reduce((product, side) => product * side, 1);
  for (let at = 0, column = 0; at < size; at++, column = column + 1 < mean.length ? column + 1 : 0) {
    const scale = deviation[deviation.length === mean.length ? column : at % deviation.length]!;
    const value = (values[from + at]! - mean[column]!) / scale;
    into[offset + at] = Number.isFinite(value) ? value : 0;
  }
}

/**
 * Computes the standardization from the training rows. Data that already lies between -1 and 1 is left unchanged.
 * One-dimensional samples are standardized per column, and other samples over all of their values.
 */
export function prepareNumbers({ file, shape, values }: NpyArray, rows: Uint32Array): NumbersPreparation {
  const sides = shape.slice(1);
  const size = sides.reduce((product, side) => product * side, 1);
  const numbers = values as ArrayLike<number>;
  let isScaled = true;
  for (const row of rows) {
    for (let at = row * size; at < (row + 1) * size && isScaled; at++) isScaled = !(Math.abs(numbers[at]!) > 1);
    if (!isScaled) break;
  }
  const sample = { kind: 'numbers', shape: sides.length === 0 ? [1] : sides } as const;
  if (isScaled) return { ...sample, mean: [0], deviation: [1] };
  const columns = sides.length < 2 ? size : 1;
  if (columns > MAX_NUMBERS) {
    const problem = `the array has ${columns} columns to standardize, but the limit is ${MAX_NUMBERS}`;
    throw corrupt(file, 'shape', problem, 'keep fewer features, or scale them to between -1 and 1 first');
  }
  const sums = new Float64Array(columns);
  const squares = new Float64Array(columns);
  const counts = new Float64Array(columns);
  using progress = countProgress('standardizing the samples', 'sample', 2 * rows.length);
  const step = Math.ceil(COUNTED_VALUES / size);
  const visit = (take: (from: number) => void) => {
    for (let first = 0; first < rows.length; first += step) {
      const end = Math.min(first + step, rows.length);
      for (let at = first; at < end; at++) take(rows[at]! * size);
      progress.advance(end - first);
    }
  };
  const stride = columns === 1 ? 0 : 1;
  visit((from) => {
    for (let at = 0; at < size; at++) {
      const value = numbers[from + at]!;
      if (!Number.isFinite(value)) continue;
      sums[at * stride]! += value;
      counts[at * stride]!++;
    }
  });
  const mean = Array.from(sums, (sum, column) => sum / (counts[column] || 1));
  visit((from) => {
    for (let at = 0; at < size; at++) {
      const value = numbers[from + at]!;
      if (Number.isFinite(value)) squares[at * stride]! += (value - mean[at * stride]!) ** 2;
    }
  });
  return { ...sample, mean, deviation: Array.from(squares, (sum, at) => Math.sqrt(sum / (counts[at] || 1)) || 1) };
}
