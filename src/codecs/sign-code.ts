import type { Delta } from '../sum/delta.ts';
import { fixedPointValue, isMagnitude, requireFinite } from '../sum/fixed-point.ts';
import type { TensorLayout } from '../sum/tensor-layout.ts';
import { everyPosition } from './gaps.ts';
import { type CodeContext, type EncodedDelta, invalidUpdate, type UpdateCode } from './update-code.ts';

/** Which entries an update changes, and which way. */
export interface Signs {
  /** Absolute, ascending. */
  readonly positions: Uint32Array;
  /** Less than zero where the entry falls; 1 or -1 where they were read. */
  readonly values: Int32Array;
}

/** A way to write positions and signs, for `signCode`. */
export interface SignPayload {
  write(signs: Signs, context: CodeContext): Uint8Array;
  /** Throws MESSAGE_INVALID; takes no more memory than a small multiple of the payload's. */
  read(payload: Uint8Array, context: CodeContext): Signs;
}

/**
 * A sign per entry, one magnitude per tensor touched: the mean of `|x|` over its entries, at least one unit. With error
 * feedback the kept entries are nearly equal, so that little is lost, and what is lost stays residual (EF-signSGD:
 * Karimireddy et al., ICML 2019, there per whole gradient). Codes that differ in their payload alone give the same
 * delta.
 */
export function signCode(id: number, name: string, payload: SignPayload): UpdateCode {
  return {
    id,
    name,
    encode(residual, selected, context) {
      const { magnitudes, delta } = quantized(residual, selected, context);
      return { encoded: { magnitudes, payload: payload.write(delta, context) }, delta };
    },
    decode: (encoded, context) => withMagnitudes(payload.read(encoded.payload, context), encoded, context),
  };
}

/** The delta of `signCode`, and the magnitudes in it. */
export function quantized(
  residual: Float32Array,
  selected: Uint32Array | null,
  { layout, range, unit }: CodeContext,
): { magnitudes: number[]; delta: Delta & Signs } {
  const positions = selected === null ? everyPosition(range) : selected.slice();
  const magnitudes: number[] = [];
  const values = new Int32Array(positions.length);
  for (let first = 0; first < positions.length; ) {
    const last = endOfTensor(positions, first, layout);
    const magnitude = sharedMagnitude(residual, positions, first, last, unit);
    for (let i = first; i < last; i++) values[i] = residual[positions[i]!]! < 0 ? -magnitude : magnitude;
    magnitudes.push(magnitude);
    first = last;
  }
  return { magnitudes, delta: { positions, offset: range.low, values } };
}

function withMagnitudes(
  { positions, values }: Signs,
  { magnitudes }: EncodedDelta,
  { layout, range }: CodeContext,
): Delta {
  let touched = 0;
  for (let first = 0; first < positions.length; touched++) {
    const last = endOfTensor(positions, first, layout);
    const magnitude = magnitudes[touched];
    if (magnitude === undefined) throw invalidUpdate('magnitudes', 'are fewer than the tensors touched');
    if (!isMagnitude(magnitude)) throw invalidUpdate('magnitudes', 'hold one out of bounds');
    for (let i = first; i < last; i++) values[i]! *= magnitude;
    first = last;
  }
  if (touched < magnitudes.length) throw invalidUpdate('magnitudes', 'are more than the tensors touched');
  return { positions, offset: range.low, values };
}

/** Index behind the last of the positions from `first` on that lie in the same tensor as `positions[first]`. */
function endOfTensor(positions: Uint32Array, first: number, layout: TensorLayout): number {
  const { offset, size } = layout.tensors.find((slot) => positions[first]! < slot.offset + slot.size)!;
  let last = first + 1;
  while (last < positions.length && positions[last]! < offset + size) last++;
  return last;
}

/** Mean of `|residual|` at `positions[first]` to `positions[last - 1]`, in units of the fixed point. */
function sharedMagnitude(residual: Float32Array, positions: Uint32Array, first: number, last: number, unit: number) {
  let sum = 0;
  for (let i = first; i < last; i++) sum += Math.abs(residual[positions[i]!]!);
  requireFinite(sum);
  return Math.max(1, fixedPointValue(sum / (last - first), unit));
}
