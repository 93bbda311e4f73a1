import type { Delta } from '../sum/delta.ts';
import { areFinite, fixedPointValues } from '../sum/fixed-point.ts';
import { bytesOfEntries, entriesOfBytes } from '../support/bytes.ts';
import { denseEntries } from './dense-entries.ts';
import { type CodeContext, type EncodedDelta, invalidUpdate, type UpdateCode } from './update-code.ts';

/**
 * The whole range in little-endian float32, uncompressed: the control that sends everything. Positions, where given,
 * zero the entries that are not among them.
 */
export const denseFp32Code: UpdateCode = {
  id: 2,
  name: 'dense-fp32',

  encode(residual, positions, { range, unit }: CodeContext) {
    const entries = denseEntries(residual, positions, range);
    const delta: Delta = { positions: null, offset: range.low, values: fixedPointValues(entries, unit) };
    return { encoded: { magnitudes: [], payload: bytesOfEntries(entries) }, delta };
  },

  decode({ magnitudes, payload }: EncodedDelta, { range, unit }: CodeContext): Delta {
    if (magnitudes.length > 0) throw invalidUpdate('magnitudes', 'do not belong to this code');
    const memory = entriesOfBytes(payload);
    const entries = memory && new Float32Array(memory);
    if (entries?.length !== range.high - range.low) throw invalidUpdate('payload', 'is not as long as its range');
    if (!areFinite(entries)) throw invalidUpdate('payload', 'holds a number that is not finite');
    return { positions: null, offset: range.low, values: fixedPointValues(entries, unit) };
  },
};
