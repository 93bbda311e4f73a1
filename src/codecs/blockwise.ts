import { BLOCK, dequantize, quantize } from '../kernels/blockwise.ts';
import { requireFinite } from '../sum/fixed-point.ts';
import { type CodecContext, deltaMemory, invalidUpdate, type UpdateCodec } from './update-codec.ts';

export const MIN_BLOCKWISE_BITS = 2;
export const MAX_BLOCKWISE_BITS = 8;
/** The cost of the step sizes in bits per entry. */
export const BLOCKWISE_OVERHEAD_BITS = 8 / BLOCK;

/**
 * Creates a dense codec that rounds every entry to a `bits`-bit integer, with one step size per block of 64 entries
 * (block-wise quantization: Dettmers et al., ICLR 2022). It is several times faster than top-k selection, and more
 * accurate from two bits per entry on. Zeros stay zero. The payload names its width, so any instance can decode it.
 */
export function blockwiseCodec(bits: number): UpdateCodec {
  return {
    id: 7,
    name: 'blockwise',
    encode(residual, positions, context) {
      const { range } = context;
      const { payload, values } = encodeBlocks(selectedEntries(residual, positions, context), bits, context);
      return { encoded: { magnitudes: [], payload }, delta: { positions: null, offset: range.low, values } };
    },
    decode({ magnitudes, payload }, { range, into }) {
      if (magnitudes.length > 0) throw invalidUpdate('magnitudes', 'are not used by this codec');
      return { positions: null, offset: range.low, values: decodeBlocks(payload, range.high - range.low, into) };
    },
    // Every block takes at least one byte.
    decodedWords: (payload, { low, high }) => Math.min(high - low, BLOCK * payload.length),
  };
}

/** Returns the entries of the range, with zeros in place of those that are not selected. */
function selectedEntries(residual: Float32Array, positions: Uint32Array | null, { range }: CodecContext): Float32Array {
  if (positions === null) return residual.subarray(range.low, range.high);
  const entries = new Float32Array(range.high - range.low);
  for (const position of positions) entries[position - range.low] = residual[position]!;
  return entries;
}

function encodeBlocks(
  entries: Float32Array,
  bits: number,
  { unit, into }: CodecContext,
): { payload: Uint8Array; values: Int32Array } {
  const [, values] = deltaMemory(into, 0, entries.length);
  const payload = new Uint8Array(1 + Math.ceil(entries.length / BLOCK) * (1 + (BLOCK * bits) / 8));
  payload[0] = bits;
  const length = quantize(entries, { bits, unit }, values, payload.subarray(1));
  if (length < 0) requireFinite(entries.find((entry) => !Number.isFinite(entry))!);
  return { payload: payload.subarray(0, 1 + length), values };
}

function decodeBlocks(payload: Uint8Array, length: number, into: CodecContext['into']): Int32Array {
  // Every block takes at least one byte, which bounds the allocation.
  if (payload.length < 1 + Math.ceil(length / BLOCK)) throw invalidUpdate('payload', 'is truncated');
  const bits = payload[0]!;
  if (bits < MIN_BLOCKWISE_BITS || bits > MAX_BLOCKWISE_BITS) throw invalidUpdate('payload', 'has an invalid width');
  const [, values] = deltaMemory(into, 0, length);
  if (dequantize(payload.subarray(1), bits, values) !== payload.length - 1) {
    throw invalidUpdate('payload', 'has an invalid block or the wrong length');
  }
  return values;
}
