import { tensorIndexAt, tensorSlices } from '../sum/tensor-layout.ts';
import { deadZoneCodec, encodeScaled } from './dead-zone.ts';
import { MagnitudeHistogram } from './magnitude-histogram.ts';
import type { CodedUpdate } from './rate-encoder.ts';
import type { CodecContext } from './update-codec.ts';

/** Entries below this fraction of their tensor's root mean square are never sent. They hold at most 4% of its energy. */
const FLOOR = 0.2;

/** What an update has captured of one tensor's residual. */
export interface Capture {
  /** The index of the tensor in the layout. */
  readonly tensor: number;
  /** The fraction of its energy that the quantizer has missed. */
  readonly left: number;
  /** The factor on the quantized values. The rest of them stays in the residual too. */
  readonly scale: number;
}

/**
 * Encodes a range of the residual with `deadZoneCodec`, in about `rate` bits per parameter. All tensors get the same
 * rate, except that the bits that a frozen or sparse one cannot use go to the others. Throws TRAINING_DIVERGED.
 *
 * @param peers The number of peers that publish. See `overlapScale`.
 */
export function encodeWithDeadZone(
  residual: Float32Array,
  { rate, peers }: { readonly rate: number; readonly peers: number },
  context: CodecContext,
): CodedUpdate & { readonly captures: readonly Capture[] } {
  const { layout, range, unit } = context;
  const slices = [...tensorSlices(layout, range)].map((slice) => {
    const histogram = new MagnitudeHistogram(residual, slice, (rms) => Math.max(unit, FLOOR * rms));
    const tensor = tensorIndexAt(layout, slice.low);
    return { tensor, histogram, weight: slice.high - slice.low, need: histogram.bitsAt(0) };
  });
  const allowed = waterFill(slices, rate * (range.high - range.low));
  const selections = slices.map(({ histogram }, index) => histogram.select(allowed[index]!));
  const positions = new Uint32Array(selections.reduce((count, { length }) => count + length, 0));
  const scales = new Map<number, number>();
  let count = 0;
  for (const [index, selection] of selections.entries()) {
    const { tensor, weight } = slices[index]!;
    scales.set(tensor, overlapScale(selection.length / weight, peers));
    positions.set(selection, count);
    count += selection.length;
  }
  const { encoded, delta } = encodeScaled(residual, positions, context, (tensor) => scales.get(tensor)!);
  let at = 0;
  const captures = slices.flatMap(({ tensor, histogram: { energy } }, index) => {
    const scale = scales.get(tensor)!;
    let left = energy;
    for (const end = at + selections[index]!.length; at < end; at++) {
      const value = (unit / scale) * delta.values[at]!;
      left -= value * (2 * residual[positions[at]!]! - value);
    }
    return energy === 0 ? [] : { tensor, left: Math.max(0, Math.min(1, left / energy)), scale };
  });
  return { code: deadZoneCodec.id, encoded, delta, captures };
}

/**
 * Returns the expected share of one peer in an entry that it sends, if each entry were averaged over its senders and all
 * peers sent this fraction of their entries. It falls from 1 for a sparse update to `1 / peers` for a dense one.
 */
function overlapScale(density: number, peers: number): number {
  return density === 0 ? 1 : Math.min(1, (1 - (1 - density) ** peers) / (peers * density));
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
