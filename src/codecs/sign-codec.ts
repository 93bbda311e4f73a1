import type { Delta } from '../sum/delta.ts';
import { fixedPointValue, isMagnitude, requireFinite } from '../sum/fixed-point.ts';
import { everyPosition, runsByTensor } from './gaps.ts';
import { type CodecContext, type EncodedDelta, invalidUpdate, type UpdateCodec } from './update-codec.ts';

/** The positions that an update changes, and the direction of each change. */
export interface Signs {
  /** Ascending indices into the flat parameter vector. */
  readonly positions: Uint32Array;
  /** Negative for entries that decrease. `SignPayload.read` returns only 1 and -1. */
  readonly values: Int32Array;
}

/** A serialization of positions and signs, used by `signCodec`. */
export interface SignPayload {
  write(signs: Signs, context: CodecContext): Uint8Array;
  /** Throws MESSAGE_INVALID for a malformed payload. Allocates at most a small multiple of the payload size. */
  read(payload: Uint8Array, context: CodecContext): Signs;
}

/**
 * Creates a codec that sends one sign per entry and one magnitude per tensor. The magnitude is the mean `|x|` of the
 * tensor's selected entries, and at least one unit.
 *
 * With error feedback the top-k entries have nearly equal magnitudes, so the quantization error is small, and it stays
 * in the residual (EF-signSGD: Karimireddy et al., ICML 2019, which uses one magnitude for the whole gradient). All
 * sign codecs produce the same delta and differ only in the payload.
 */
export function signCodec(id: number, name: string, payload: SignPayload): UpdateCodec {
  return {
    id,
    name,
    encode(residual, selected, context) {
      const { magnitudes, delta } = quantizeSigns(residual, selected, context);
      return { encoded: { magnitudes, payload: payload.write(delta, context) }, delta };
    },
    decode: (encoded, context) => withMagnitudes(payload.read(encoded.payload, context), encoded, context),
  };
}

/** Quantizes the selected entries to signs and per-tensor magnitudes, without serializing them. */
function quantizeSigns(
  residual: Float32Array,
  selected: Uint32Array | null,
  { layout, range, unit }: CodecContext,
): { magnitudes: number[]; delta: Delta & Signs } {
  const positions = selected === null ? everyPosition(range) : selected.slice();
  const magnitudes: number[] = [];
  const values = new Int32Array(positions.length);
  for (const { low: first, high: last } of runsByTensor(positions, layout)) {
    const magnitude = sharedMagnitude(residual, positions, first, last, unit);
    for (let i = first; i < last; i++) values[i] = residual[positions[i]!]! < 0 ? -magnitude : magnitude;
    magnitudes.push(magnitude);
  }
  return { magnitudes, delta: { positions, offset: 0, values } };
}

function withMagnitudes({ positions, values }: Signs, { magnitudes }: EncodedDelta, { layout }: CodecContext): Delta {
  let touched = 0;
  for (const { low: first, high: last } of runsByTensor(positions, layout)) {
    const magnitude = magnitudes[touched++];
    if (magnitude === undefined) throw invalidUpdate('magnitudes', 'are fewer than the tensors in the update');
    if (!isMagnitude(magnitude)) throw invalidUpdate('magnitudes', 'contain a value out of bounds');
    for (let i = first; i < last; i++) values[i]! *= magnitude;
  }
  if (touched < magnitudes.length) throw invalidUpdate('magnitudes', 'outnumber the tensors in the update');
  return { positions, offset: 0, values };
}

/** Returns the mean of `|residual|` over `positions[first]` to `positions[last - 1]`, in fixed-point units. */
function sharedMagnitude(residual: Float32Array, positions: Uint32Array, first: number, last: number, unit: number) {
  let sum = 0;
  for (let i = first; i < last; i++) sum += Math.abs(residual[positions[i]!]!);
  requireFinite(sum);
  return Math.max(1, fixedPointValue(sum / (last - first), unit));
}
