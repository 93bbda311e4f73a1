import type { Delta, Range } from '../sum/delta.ts';
import { areFinite, fixedPointValues, isWithin, requireFinite } from '../sum/fixed-point.ts';
import { bytesOfEntries, entriesOfBytes } from '../support/bytes.ts';
import { type CodecContext, type EncodedDelta, invalidUpdate, type UpdateCodec } from './update-codec.ts';

/**
 * Stores the whole range as uncompressed little-endian float32, for use as a baseline. If `positions` is given, all
 * other entries are zero.
 */
export const denseFp32Codec: UpdateCodec = {
  id: 2,
  name: 'dense-fp32',

  encode(residual, positions, { range, unit }: CodecContext) {
    const entries = denseEntries(residual, positions, range);
    const delta: Delta = { positions: null, offset: range.low, values: fixedPointValues(entries, unit) };
    return { encoded: { magnitudes: [], payload: bytesOfEntries(entries) }, delta };
  },

  decode({ magnitudes, payload }: EncodedDelta, { range, unit }: CodecContext): Delta {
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

/**
 * Stores the whole range exactly, as little-endian fixed-point integers. It is used for sums of many updates. If
 * `positions` is given, all other entries are zero.
 */
export const denseInt32Codec: UpdateCodec = {
  id: 6,
  name: 'dense-int32',

  encode(residual, positions, { range, unit }: CodecContext) {
    const values = fixedPointValues(denseEntries(residual, positions, range), unit);
    const delta: Delta = { positions: null, offset: range.low, values };
    return { encoded: { magnitudes: [], payload: bytesOfEntries(values) }, delta };
  },

  decode({ magnitudes, payload }: EncodedDelta, { range }: CodecContext): Delta {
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

/**
 * Copies a range of `residual` for a dense codec. If `positions` is given, all other entries are zero. Throws
 * TRAINING_DIVERGED if an entry is not finite.
 */
function denseEntries(residual: Float32Array, positions: Uint32Array | null, { low, high }: Range): Float32Array {
  const entries = positions === null ? residual.slice(low, high) : new Float32Array(high - low);
  for (const position of positions ?? []) entries[position - low] = residual[position]!;
  if (!areFinite(entries)) entries.forEach(requireFinite);
  return entries;
}
