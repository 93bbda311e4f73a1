import { fractionOf } from '../../../src/support/fraction.ts';

/** Weights that start at zero count as having this root mean square. The Python client's step_size.py agrees. */
const MIN_WEIGHT_SCALE = 0.01;
const SAMPLES = 256;
const GOLDEN_RATIO = (Math.sqrt(5) - 1) / 2;

/** Returns the index of the `k`th sample among `length` entries. A fixed stride could stay in one column of a matrix. */
export function sampleIndex(k: number, length: number): number {
  return Math.floor(fractionOf((k + 1) * GOLDEN_RATIO) * length);
}

/** Returns evenly spread entries of a vector. Vectors of one length give the same positions. */
export function sampleEntries(values: Float32Array | Int32Array): number[] {
  const sample: number[] = [];
  for (let k = 0; k < Math.min(SAMPLES, values.length); k++) sample.push(values[sampleIndex(k, values.length)]!);
  return sample;
}

/** Returns the norm of the step from `before` to `after`, as a fraction of the norm of `before`. */
export function relativeStep(before: readonly number[], after: readonly number[]): number {
  const step = Math.hypot(...after.map((value, k) => value - before[k]!));
  return step / Math.max(Math.hypot(...before), MIN_WEIGHT_SCALE * Math.sqrt(before.length));
}
