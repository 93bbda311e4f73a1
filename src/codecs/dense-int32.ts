import type { Delta } from '../sum/delta.ts';
import { fixedPointValues, isWithin } from '../sum/fixed-point.ts';
import { bytesOfEntries, entriesOfBytes } from '../support/bytes.ts';
import { denseEntries } from './dense-entries.ts';
import { type CodeContext, type EncodedDelta, invalidUpdate, type UpdateCode } from './update-code.ts';

/**
 * Stores the whole range exactly, as little-endian fixed-point integers. It is used for sums of many updates. If
 * `positions` is given, all other entries are zero.
 */
export const denseInt32Code: UpdateCode = {
  id: 6,
  name: 'dense-int32',

  encode(residual, positions, { range, unit }: CodeContext) {
    const values = fixedPointValues(denseEntries(residual, positions, range), unit);
    const delta: Delta = { positions: null, offset: range.low, values };
    return { encoded: { magnitudes: [], payload: bytesOfEntries(values) }, delta };
  },

  decode({ magnitudes, payload }: EncodedDelta, { range }: CodeContext): Delta {
    if (magnitudes.length > 0) throw invalidUpdate('magnitudes', 'must be empty for this codec');
    const values = readIntegers(payload);
    if (values?.length !== range.high - range.low) {
      throw invalidUpdate('payload', 'has the wrong length for its partition');
    }
    if (!isWithin(values)) throw invalidUpdate('payload', 'contains a value out of bounds');
    return { positions: null, offset: range.low, values };
  },
};

/** Reads little-endian int32 values. Returns null if the byte length is not a multiple of four. */
export function readIntegers(bytes: Uint8Array): Int32Array | null {
  const memory = entriesOfBytes(bytes);
  return memory && new Int32Array(memory);
}
