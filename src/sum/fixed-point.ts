import { nativeLoop } from '../compute/native-loop.ts';
import { MurmurError } from '../support/errors.ts';

/** S wraps at 2^31, which keeps replicas equal and ruins the model: half of that is never learned, only diverged to. */
export const MAX_FIXED_POINT_VALUE = 2 ** 30;

/** Each value as the nearest number of units: `round(value / unit)`. */
export function toFixedPoint(values: Float32Array, unit: number): Int32Array {
  const integers = new Int32Array(values.length);
  for (let i = 0; i < values.length; i++) integers[i] = Math.round(values[i]! / unit);
  return integers;
}

/** Size of one fixed-point step, from `exchange.latticeBits`. */
export function fixedPointUnit(bits: number): number {
  return 2 ** -bits;
}

/**
 * Largest step that one update may make at one parameter, in units of the fixed point: an eighth of what Int32 spans to either
 * side (16.0 with units of 2^-24), so that no single update brings the sum near wrap-around. Larger values are
 * published up to here and leave their rest residual.
 */
export const MAX_MAGNITUDE = 2 ** 28;

/** Whether no value is larger than `bound` either way. */
export function isWithin(values: Int32Array, bound = MAX_MAGNITUDE): boolean {
  return largestMagnitude(values) <= bound;
}

const largestMagnitude = nativeLoop('largestMagnitude', (values: Int32Array): number => {
  let largest = 0;
  for (let i = 0; i < values.length; i++)
    if (values[i]! > largest || values[i]! < -largest) largest = Math.abs(values[i]!);
  return largest;
});

/**
 * The fixed-point value of a finite number: rounded to the nearest unit and bounded. Both ends of a code call this one.
 * (Not with `Math.round`, which costs four times as much.)
 */
export function fixedPointValue(value: number, unit: number): number {
  return Math.max(-MAX_MAGNITUDE, Math.min(MAX_MAGNITUDE, Math.floor(value / unit + 0.5)));
}

/** `fixedPointValue` of each entry. */
export function fixedPointValues(entries: Float32Array, unit: number): Int32Array {
  const values = new Int32Array(entries.length);
  writeFixedPoint(values, entries, unit);
  return values;
}

const writeFixedPoint = nativeLoop('writeFixedPoint', (into: Int32Array, entries: Float32Array, unit: number): void => {
  for (let i = 0; i < into.length; i++) into[i] = fixedPointValue(entries[i]!, unit);
});

/** The way back. */
export const writeFloats = nativeLoop('writeFloats', (into: Float32Array, values: Int32Array, unit: number): void => {
  for (let i = 0; i < into.length; i++) into[i] = values[i]! * unit;
});

/** Whether all are finite numbers. */
export function areFinite(entries: Float32Array): boolean {
  return countFinite(entries) === entries.length;
}

const countFinite = nativeLoop('countFinite', (entries: Float32Array): number => {
  let count = 0;
  for (let i = 0; i < entries.length; i++) if (Number.isFinite(entries[i])) count++;
  return count;
});

/** Whether `value` may stand for a magnitude on the wire. */
export function isMagnitude(value: number): boolean {
  return Number.isInteger(value) && value >= 1 && value <= MAX_MAGNITUDE;
}

/** Residual updates hold finite numbers while training is sound. Throws TRAINING_DIVERGED. */
export function requireFinite(value: number): void {
  if (!Number.isFinite(value)) throw diverged(`a residual update is ${value}`);
}

/** Throws TRAINING_DIVERGED where a weight may soon wrap. */
export function requireRange(sum: Int32Array): void {
  if (!isWithin(sum, MAX_FIXED_POINT_VALUE)) throw diverged('a weight leaves the range of fixed point');
}

export function diverged(problem: string): MurmurError {
  const hint =
    "check this peer's data for extreme values (murmur data PATH); if every peer diverges, lower training.learningRate";
  return new MurmurError({ code: 'TRAINING_DIVERGED', field: 'training.learningRate', problem, hint });
}
