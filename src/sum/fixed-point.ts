import { magnitudeRange } from '../kernels/dead-zone.ts';
import { writeFixedPoint } from '../kernels/elementwise.ts';
import { largestMagnitude } from '../kernels/vectors.ts';
import { MurmurError } from '../support/errors.ts';

/**
 * A weight beyond this value means that training has diverged. The shared sum overflows at 2^31, which would keep the
 * replicas equal but ruin the model.
 */
export const MAX_FIXED_POINT_VALUE = 2 ** 30;

/** Converts floats to fixed point: `round(value / unit)`. */
export function toFixedPoint(values: Float32Array, unit: number): Int32Array {
  const integers = new Int32Array(values.length);
  for (let i = 0; i < values.length; i++) integers[i] = Math.round(values[i]! / unit);
  return integers;
}

/** Returns the value of one fixed-point unit for the given `exchange.latticeBits`. */
export function fixedPointUnit(bits: number): number {
  return 2 ** -bits;
}

/**
 * The largest change that one update may make to one parameter, in fixed-point units. It is an eighth of the positive
 * Int32 range (16.0 with a unit of 2^-24), so a single update cannot bring the sum close to overflow. Larger values are
 * clamped, and the excess stays in the residual.
 */
export const MAX_MAGNITUDE = 2 ** 28;

/** Returns whether every value lies in `[-bound, bound]`. */
export function isWithin(values: Int32Array, bound = MAX_MAGNITUDE): boolean {
  return largestMagnitude(values) <= bound;
}

/**
 * Converts a finite number to fixed point, rounding to the nearest unit and clamping to `MAX_MAGNITUDE`. Encoders and
 * decoders must both use this function. It avoids `Math.round`, which is four times as slow.
 */
export function fixedPointValue(value: number, unit: number): number {
  return Math.max(-MAX_MAGNITUDE, Math.min(MAX_MAGNITUDE, Math.floor(value / unit + 0.5)));
}

/** Applies `fixedPointValue` to every entry. */
export function fixedPointValues(entries: Float32Array, unit: number): Int32Array {
  const values = new Int32Array(entries.length);
  writeFixedPoint(values, entries, unit);
  return values;
}

/** Returns whether no entry is NaN or infinite. */
export function areFinite(entries: Float32Array): boolean {
  return Number.isFinite(magnitudeRange(entries).most);
}

/** Returns whether `value` is a valid magnitude in an encoded update. */
export function isMagnitude(value: number): boolean {
  return Number.isInteger(value) && value >= 1 && value <= MAX_MAGNITUDE;
}

/** Throws TRAINING_DIVERGED if a value from the residual is NaN or infinite. */
export function requireFinite(value: number): void {
  if (!Number.isFinite(value)) throw diverged(`training diverged (the residual contains ${value})`);
}

/** Throws TRAINING_DIVERGED if a weight is close to overflowing the fixed-point range. */
export function requireRange(sum: Int32Array): void {
  if (!isWithin(sum, MAX_FIXED_POINT_VALUE)) {
    throw diverged('training diverged (a weight exceeds the fixed-point range)');
  }
}

export function diverged(problem: string): MurmurError {
  const hint =
    "check this peer's data for extreme values (murmur data PATH); if every peer diverges, lower training.learningRate";
  return new MurmurError({ code: 'TRAINING_DIVERGED', field: 'training.learningRate', problem, hint });
}
