import { invalidContainer } from '../../../src/formats/mur/format.ts';
import { areFinite } from '../../../src/sum/fixed-point.ts';

/** Smaller tensors would save little, so they stay in float32, which every release can read. */
const MIN_ENTRIES = 256;
const MAX_INT16 = 2 ** 15 - 1;
const MANTISSA_BITS = 23;
const EXPONENT_BIAS = 127;
const MAX_EXPONENT = 127;
const HEAD_BYTES = 1;

/** Returns the size in bytes of a tensor stored in 16-bit fixed point. */
export function fixed16Bytes(entries: number): number {
  return HEAD_BYTES + 2 * entries;
}

/**
 * Encodes a tensor losslessly in 16-bit fixed point: a shared exponent, then one little-endian int16 per entry. Returns
 * null if the tensor is too small to benefit or cannot be represented exactly.
 */
export function encodeFixed16(tensor: Float32Array): Uint8Array | null {
  if (tensor.length < MIN_ENTRIES) return null;
  const words = new Int32Array(tensor.buffer, tensor.byteOffset, tensor.length);
  let most = 0;
  let exponent = MAX_EXPONENT;
  let unit = 2 ** exponent;
  for (let i = 0; i < tensor.length; i++) {
    if (tensor[i] === 0) continue;
    most = Math.max(most, Math.abs(tensor[i]!));
    const lowest = lowestBit(words[i]!);
    if (lowest < exponent) [exponent, unit] = [lowest, 2 ** lowest];
    if (!(most <= MAX_INT16 * unit)) return null;
  }
  if (most === 0 || exponent < -128) return null;
  const view = new DataView(new ArrayBuffer(fixed16Bytes(tensor.length)));
  view.setInt8(0, exponent);
  for (let i = 0; i < tensor.length; i++) view.setInt16(HEAD_BYTES + 2 * i, tensor[i]! / unit, true);
  return new Uint8Array(view.buffer);
}

/** Decodes a 16-bit fixed-point tensor. Throws MESSAGE_INVALID if an entry overflows float32. */
export function decodeFixed16(bytes: Uint8Array): Float32Array {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const unit = 2 ** view.getInt8(0);
  const entries = new Float32Array((bytes.length - HEAD_BYTES) / 2);
  for (let i = 0; i < entries.length; i++) entries[i] = unit * view.getInt16(HEAD_BYTES + 2 * i, true);
  if (!areFinite(entries)) throw invalidContainer('values', 'contains NaN or infinity');
  return entries;
}

/** Returns the exponent of the lowest set bit of a float32, which is given by its bit pattern. */
function lowestBit(bits: number): number {
  const exponent = (bits >>> MANTISSA_BITS) & 0xff;
  const mantissa = (bits & (2 ** MANTISSA_BITS - 1)) | (exponent > 0 ? 2 ** MANTISSA_BITS : 0);
  return Math.max(1, exponent) - EXPONENT_BIAS - MANTISSA_BITS + 31 - Math.clz32(mantissa & -mantissa);
}
