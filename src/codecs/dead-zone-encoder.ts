import { tensorIndexAt, tensorSlices } from '../sum/tensor-layout.ts';
import { deadZoneCodec } from './dead-zone.ts';
import { MagnitudeHistogram } from './magnitude-histogram.ts';
import type { CodedUpdate } from './rate-encoder.ts';
import type { CodecContext } from './update-codec.ts';

/** Entries below this fraction of their tensor's root mean square are never sent. They hold at most 4% of its energy. */
const FLOOR = 0.2;

/** What an update has captured of one tensor's residual. */
export interface Capture {
  /** The index of the tensor in the layout. */
  readonly tensor: number;
  /** The fraction of its energy that stays in the residual. */
  readonly left: number;
}

/**
 * Encodes a range of the residual with `deadZoneCodec`, in about `rate` bits per parameter. All tensors get the same
 * rate, except that the bits that a frozen or sparse one cannot use go to the others. Throws TRAINING_DIVERGED.
 */
export function encodeWithDeadZone(
  residual: Float32Array,
  rate: number,
  context: CodecContext,
): CodedUpdate & { readonly captures: readonly Capture[] } {
  const { layout, range, unit } = context;
  const slices = [...tensorSlices(layout, range)].map((slice) => {
    const histogram = new MagnitudeHistogram(residual, slice, (rms) => Math.max(unit, FLOOR * rms));
    return { ...slice, histogram, weight: slice.high - slice.low, need: histogram.bitsAt(0) };
  });
  const allowed = waterFill(slices, rate * (range.high - range.low));
  const selections = slices.map(({ histogram }, index) => histogram.select(allowed[index]!));
  const positions = new Uint32Array(selections.reduce((count, { length }) => count + length, 0));
  let count = 0;
  for (const selection of selections) {
    positions.set(selection, count);
    count += selection.length;
  }
  const { encoded, delta } = deadZoneCodec.encode(residual, positions, context);
  let at = 0;
  const captures = slices.flatMap(({ low, histogram: { energy } }, index) => {
    let left = energy;
    for (const position of selections[index]!) {
      const value = unit * delta.values[at++]!;
      left -= value * (2 * residual[position]! - value);
    }
    return energy === 0 ? [] : { tensor: tensorIndexAt(layout, low), left: Math.max(0, Math.min(1, left / energy)) };
  });
  return { code: deadZoneCodec.id, encoded, delta, captures };
}

/** Divides `total` in proportion to the weights, capping each share at its `need` (water-filling). */
function waterFill(claims: readonly { readonly weight: number; readonly need: number }[], total: number): number[] {
  let weights = claims.reduce((sum, { weight }) => sum + weight, 0);
  let rest = total;
  for (const { weight, need } of claims.toSorted((a, b) => a.need / a.weight - b.need / b.weight)) {
    if (need / weight > rest / weights)
      return claims.map((each) => Math.min(each.need, (each.weight * rest) / weights));
    rest -= need;
    weights -= weight;
  }
  return claims.map(({ need }) => need);
}
