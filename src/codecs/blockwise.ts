import { BitReader, BitWriter } from '../entropy-coding/bits.ts';
import { MAX_MAGNITUDE, requireFinite } from '../sum/fixed-point.ts';
import { type CodecContext, invalidUpdate, type UpdateCodec } from './update-codec.ts';

export const MIN_BLOCKWISE_BITS = 2;
export const MAX_BLOCKWISE_BITS = 8;
/** Number of entries that share one step size. */
const BLOCK = 64;
/** The cost of the step sizes in bits per entry. */
export const BLOCKWISE_OVERHEAD_BITS = 8 / BLOCK;

/**
 * The step sizes in fixed-point units, by their one-byte code: a floating-point number with three mantissa bits. They
 * are integers, so that every peer decodes the same values. Code 0 marks a block of zeros.
 */
const STEPS = Int32Array.from({ length: 209 }, (_, code) => (code < 8 ? code : (8 + (code & 7)) << ((code >> 3) - 1)));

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
      const { range, unit } = context;
      const { payload, values } = quantize(selectedEntries(residual, positions, context), bits, unit);
      return { encoded: { magnitudes: [], payload }, delta: { positions: null, offset: range.low, values } };
    },
    decode({ magnitudes, payload }, { range }) {
      if (magnitudes.length > 0) throw invalidUpdate('magnitudes', 'are not used by this codec');
      return { positions: null, offset: range.low, values: dequantize(payload, range.high - range.low) };
    },
  };
}

/** Returns the entries of the range, with zeros in place of those that are not selected. */
function selectedEntries(residual: Float32Array, positions: Uint32Array | null, { range }: CodecContext): Float32Array {
  if (positions === null) return residual.subarray(range.low, range.high);
  const entries = new Float32Array(range.high - range.low);
  for (const position of positions) entries[position - range.low] = residual[position]!;
  return entries;
}

function quantize(entries: Float32Array, bits: number, unit: number): { payload: Uint8Array; values: Int32Array } {
  const top = 2 ** (bits - 1) - 1;
  const values = new Int32Array(entries.length);
  const writer = new BitWriter(Math.ceil((entries.length * (bits + BLOCKWISE_OVERHEAD_BITS)) / 8) + 8);
  writer.write(bits, 8);
  for (let low = 0; low < entries.length; low += BLOCK) {
    const high = Math.min(low + BLOCK, entries.length);
    const code = stepCode(largestMagnitude(entries, low, high) / unit, top);
    writer.write(code, 8);
    if (code === 0) continue;
    const step = STEPS[code]!;
    const scale = 1 / (step * unit);
    for (let i = low; i < high; i++) {
      // Adding `top` makes the number positive, so that truncation rounds it to the nearest level.
      const level = Math.max(0, Math.min(2 * top, entries[i]! * scale + top + 0.5)) | 0;
      writer.write(level, bits);
      values[i] = (level - top) * step;
    }
  }
  return { payload: writer.finish(), values };
}

/** Throws TRAINING_DIVERGED if an entry is not finite. */
function largestMagnitude(entries: Float32Array, low: number, high: number): number {
  let largest = 0;
  let sum = 0;
  for (let i = low; i < high; i++) {
    const magnitude = Math.abs(entries[i]!);
    if (magnitude > largest) largest = magnitude;
    sum += magnitude;
  }
  requireFinite(sum);
  return largest;
}

/** Returns the code of the smallest step at which `largest` rounds to a level of at most `top`. */
function stepCode(largest: number, top: number): number {
  if (largest < 0.5) return 0;
  const wanted = largest / (top + 0.5);
  let code = Math.max(1, 8 * (28 - Math.clz32(Math.min(wanted, MAX_MAGNITUDE / top))));
  while (STEPS[code]! < wanted && top * (STEPS[code + 1] ?? Number.POSITIVE_INFINITY) <= MAX_MAGNITUDE) code++;
  return code;
}

function dequantize(payload: Uint8Array, length: number): Int32Array {
  // Every block takes at least one byte, which bounds the allocation.
  if (payload.length < 1 + Math.ceil(length / BLOCK)) throw invalidUpdate('payload', 'is truncated');
  const reader = new BitReader(payload);
  const bits = reader.read(8);
  if (bits < MIN_BLOCKWISE_BITS || bits > MAX_BLOCKWISE_BITS) throw invalidUpdate('payload', 'has an invalid width');
  const top = 2 ** (bits - 1) - 1;
  const values = new Int32Array(length);
  for (let low = 0; low < length; low += BLOCK) {
    const step = STEPS[reader.read(8)];
    if (step === undefined || top * step > MAX_MAGNITUDE)
      throw invalidUpdate('payload', 'has a step that is too large');
    if (step === 0) continue;
    for (let i = low, high = Math.min(low + BLOCK, length); i < high; i++) {
      const level = reader.read(bits) - top;
      if (level > top) throw invalidUpdate('payload', 'has a level that is out of range');
      values[i] = level * step;
    }
  }
  reader.finish();
  return values;
}
