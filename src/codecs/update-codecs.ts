import type { Delta } from '../sum/delta.ts';
import { adaptiveSignsCodec } from './adaptive-signs.ts';
import { blockwiseCodec } from './blockwise.ts';
import { deadZoneCodec } from './dead-zone.ts';
import { denseFp32Codec, denseInt32Codec } from './dense.ts';
import { fixedPointValuesCodec } from './fixed-point-values.ts';
import { signMagnitudeCodec } from './sign-magnitude.ts';
import { inModel, MAX_POSITION, type SliceContext } from './slices.ts';
import { tensorValuesCodec } from './tensor-values.ts';
import { trellisCodec } from './trellis-codec.ts';
import { type EncodedDelta, invalidUpdate, type UpdateCodec } from './update-codec.ts';

/** All codecs that a peer can decode. Codec IDs are part of the wire format and must never be reused. */
export const updateCodecs: readonly UpdateCodec[] = [
  signMagnitudeCodec,
  denseFp32Codec,
  fixedPointValuesCodec,
  adaptiveSignsCodec,
  trellisCodec(8),
  denseInt32Codec,
  blockwiseCodec(8),
  deadZoneCodec,
  tensorValuesCodec,
];

/** Returns the codec with the given wire ID. Throws MESSAGE_INVALID if the ID is unknown. */
export function updateCodecById(id: number): UpdateCodec {
  const codec = updateCodecs.find((each) => each.id === id);
  if (codec === undefined) throw invalidUpdate('code', 'is not a known codec ID');
  return codec;
}

/** Decodes an update with the codec of this wire ID, and places it in the model. Throws MESSAGE_INVALID. */
export function decodeInSlice(id: number, encoded: EncodedDelta, context: SliceContext): Delta {
  if (context.range.high > MAX_POSITION) throw invalidUpdate('payload', 'covers too large a partition');
  return inModel(updateCodecById(id).decode(encoded, context), context);
}
