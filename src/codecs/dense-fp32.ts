import type { Delta } from '../sum/delta.ts';
import { areFinite, fixedPointValues } from '../sum/fixed-point.ts';
import { bytesOfEntries, entriesOfBytes } from '../support/bytes.ts';
import { denseEntries } from './dense-entries.ts';
import { type CodeContext, type EncodedDelta, invalidUpdate, type UpdateCode } from './update-code.ts';

/**
 * Stores the whole range as uncompressed little-endian float32, for use as a baseline. If `positions` is given, all
 * other entries are zero.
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
    if (magnitudes.length > 0) throw invalidUpdate('magnitudes', 'must be empty for this codec');
    const memory = entriesOfBytes(payload);
    const entries = memory && new Float32Array(memory);
    if (entries?.length !== range.high - range.low) {
      throw invalidUpdate('payload', 'has the wrong length for its partition');
    }
    if (!areFinite(entries)) throw invalidUpdate('payload', 'contains NaN or infinity');
    return { positions: null, offset: range.low, values: fixedPointValues(entries, unit) };
  },
};
