import { forEachStrip, total, totalWords } from './vectors.ts';
import { run, sliceOf, type Vector } from './workspace.ts';

/** Computes `into += values` modulo 2^32. */
export function addTo(into: Int32Array, values: Int32Array): void {
  zip('addTo', into, values);
}

/** Computes `into -= values` modulo 2^32. */
export function subtractFrom(into: Int32Array, values: Int32Array): void {
  zip('subtractFrom', into, values);
}

/** Replaces `snapshot` with `weights - snapshot`. */
export function toCorrection(snapshot: Float32Array, weights: Float32Array): void {
  zip('toCorrection', snapshot, weights);
}

/** Computes `into += factor * values`. */
export function addScaled(into: Float32Array, values: Float32Array, factor: number): void {
  zip('addScaled', into, values, factor);
}

/** Computes `values /= divisor`. */
export function divide(values: Float32Array, divisor: number): void {
  forEachStrip(values.length, (low, high) => run('divide', [values.subarray(low, high)], [], high - low, divisor));
}

/** Computes `into = retention * into + factor * values`. */
export function fadeAndAdd(into: Float32Array, values: Float32Array, retention: number, factor = 1): void {
  zip('fadeAndAdd', into, values, retention, factor);
}

/** Computes `into += values / divisor`, except where `into` is zero. */
export function addWhereNonzero(into: Float32Array, values: Float32Array, divisor: number): void {
  zip('addWhereNonzero', into, values, divisor);
}

/** Computes `into += factor * sign(values)`. */
export function addSigns(into: Float32Array, values: Float32Array, factor: number): void {
  zip('addSigns', into, values, factor);
}

/** Updates a moving average of squares: `means += weight * (values ** 2 - means)`. */
export function averageSquares(means: Float32Array, values: Float32Array, weight: number): void {
  zip('averageSquares', means, values, weight);
}

/** The strips have one length in all builds, so that the sum is rounded alike. */
const SUMMED_ENTRIES = 2 ** 15;

export function sumOfSquares(values: Float32Array | Int32Array): number {
  const kernel = values instanceof Float32Array ? 'sumOfSquares' : 'sumOfIntegerSquares';
  total[0] = 0;
  for (let low = 0; low < values.length; low += SUMMED_ENTRIES) {
    const strip = values.subarray(low, low + SUMMED_ENTRIES);
    run(kernel, [totalWords], [strip], strip.length);
  }
  return total[0]!;
}

/** Runs an optimizer's kernel on vectors that are at least as long as the first. */
export function runStep(
  kernel: 'momentumStep' | 'adamStep',
  updated: readonly Float32Array[],
  inputs: readonly Float32Array[],
  ...numbers: number[]
): void {
  forEachStrip(updated[0]!.length, (low, high) => {
    const stripOf = (vector: Float32Array) => sliceOf(vector, low, high);
    run(kernel, updated.map(stripOf), inputs.map(stripOf), high - low, ...numbers);
  });
}

export function l1Norm(values: Float32Array): number {
  total[0] = 0;
  forEachStrip(values.length, (low, high) => run('l1Norm', [totalWords], [values.subarray(low, high)], high - low));
  return total[0]!;
}

/** Returns the L1 norm of `values - others * unit`, up to the end of `others`. */
export function l1Distance(values: Float32Array, others: Int32Array, unit: number): number {
  total[0] = 0;
  forEachStrip(others.length, (low, high) => {
    run('l1Distance', [totalWords], [sliceOf(values, low, high), others.subarray(low, high)], high - low, unit);
  });
  return total[0]!;
}

/** Computes `into += values * unit` in double precision. */
export function addUnits(into: Float32Array, values: Int32Array, unit: number): void {
  zip('addUnits', into, values, unit);
}

/** Converts fixed-point values to floats. */
export function writeFloats(into: Float32Array, values: Int32Array, unit: number): void {
  zip('writeFloats', into, values, unit);
}

/** Applies `fixedPointValue` to every entry. NaN becomes 0. */
export function writeFixedPoint(into: Int32Array, entries: Float32Array, unit: number): void {
  zip('writeFixedPoint', into, entries, unit);
}

/** Replaces `start` with `start + sum * unit`. Where the sum is 0, the bits stay as they are. */
export function sharedWeights(start: Float32Array, sum: Int32Array, unit: number): void {
  zip('sharedWeights', start, sum, unit);
}

/** Rounds float32 values in place to the nearest value of a 16-bit format, with ties to even, as PyTorch's casts do. */
export function roundTo(precision: 'bfloat16' | 'float16', values: Float32Array): void {
  const kernel = precision === 'bfloat16' ? 'roundToBfloat16' : 'roundToFloat16';
  forEachStrip(values.length, (low, high) => run(kernel, [values.subarray(low, high)], [], high - low));
}

/** Runs a kernel up to the end of the shorter vector, since either may come from the network. */
function zip(kernel: string, into: Vector, values: Vector, ...numbers: number[]): void {
  forEachStrip(Math.min(into.length, values.length), (low, high) => {
    run(kernel, [into.subarray(low, high)], [values.subarray(low, high)], high - low, ...numbers);
  });
}
