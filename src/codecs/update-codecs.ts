import { adaptiveSignsCodec } from './adaptive-signs.ts';
import { blockwiseCodec } from './blockwise.ts';
import { deadZoneCodec } from './dead-zone.ts';
import { denseFp32Codec, denseInt32Codec } from './dense.ts';
import { fixedPointValuesCodec } from './fixed-point-values.ts';
import { signMagnitudeCodec } from './sign-magnitude.ts';
import { trellisCodec } from './trellis-codec.ts';
import { invalidUpdate, type UpdateCodec } from './update-codec.ts';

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
];

/** Returns the codec with the given wire ID. Throws MESSAGE_INVALID if the ID is unknown. */
export function updateCodecById(id: number): UpdateCodec {
  const codec = updateCodecs.find((each) => each.id === id);
  if (codec === undefined) throw invalidUpdate('code', 'is not a known codec ID');
  return codec;
}
