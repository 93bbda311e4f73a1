import { adaptiveSignsCode } from './adaptive-signs.ts';
import { denseFp32Code, denseInt32Code } from './dense.ts';
import { fixedPointValuesCode } from './fixed-point-values.ts';
import { rotatedSigns } from './rotated-signs.ts';
import { signMagnitudeCode } from './sign-magnitude.ts';
import { invalidUpdate, type UpdateCode } from './update-code.ts';

/** All codecs that a peer can decode. Codec IDs are part of the wire format and must never be reused. */
export const updateCodes: readonly UpdateCode[] = [
  signMagnitudeCode,
  denseFp32Code,
  fixedPointValuesCode,
  adaptiveSignsCode,
  rotatedSigns(8),
  denseInt32Code,
];

/** Returns the codec with the given wire ID. Throws MESSAGE_INVALID if the ID is unknown. */
export function updateCode(id: number): UpdateCode {
  const codec = updateCodes.find((each) => each.id === id);
  if (codec === undefined) throw invalidUpdate('code', 'is not a known codec ID');
  return codec;
}
