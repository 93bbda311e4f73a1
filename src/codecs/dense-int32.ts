import type { Delta } from '../sum/delta.ts';
import { fixedPointValues, isWithin } from '../sum/fixed-point.ts';
import { bytesOfEntries, entriesOfBytes } from '../support/bytes.ts';
import { denseEntries } from './dense-entries.ts';
import { type CodeContext, type EncodedDelta, invalidUpdate, type UpdateCode } from './update-code.ts';

/** The whole range in little-endian fixed point, to the bit: what sums of many updates are told in. Positions zero all entries but theirs. */
export const denseInt32Code: UpdateCode = {
  id: 6,
  name: 'dense-int32',

  encode(residual, positions, { range, unit }: CodeContext) {
    const values = fixedPointValues(denseEntries(residual, positions, range), unit);
    const delta: Delta = { positions: null, offset: range.low, values };
    return { encoded: { magnitudes: [], payload: bytesOfEntries(values) }, delta };
  },

  decode({ magnitudes, payload }: EncodedDelta, { range }: CodeContext): Delta {
    if (magnitudes.length > 0) throw invalidUpdate('magnitudes', 'do not belong to this code');
    const values = readIntegers(payload);
    if (values?.length !== range.high - range.low) throw invalidUpdate('payload', 'is not as long as its range');
    if (!isWithin(values)) throw invalidUpdate('payload', 'is out of bounds');
    return { positions: null, offset: range.low, values };
  },
};

/** Null where the bytes are not of whole integers. */
export function readIntegers(bytes: Uint8Array): Int32Array | null {
  const memory = entriesOfBytes(bytes);
  return memory && new Int32Array(memory);
}
