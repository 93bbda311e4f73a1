import { adaptiveSignsCode } from './adaptive-signs.ts';
import { denseFp32Code } from './dense-fp32.ts';
import { denseInt32Code } from './dense-int32.ts';
import { fixedPointValuesCode } from './fixed-point-values.ts';
import { rotatedSigns } from './rotated-signs.ts';
import { signMagnitudeCode } from './sign-magnitude.ts';
import { invalidUpdate, type UpdateCode } from './update-code.ts';

/** Every code that a peer reads. A number once given is never given to another code. */
export const updateCodes: readonly UpdateCode[] = [
  signMagnitudeCode,
  denseFp32Code,
  fixedPointValuesCode,
  adaptiveSignsCode,
  rotatedSigns(8),
  denseInt32Code,
];

/** The code of a number on the wire; throws MESSAGE_INVALID where there is none. */
export function updateCode(id: number): UpdateCode {
  const code = updateCodes.find((each) => each.id === id);
  if (code === undefined) throw invalidUpdate('code', 'is not known here');
  return code;
}
