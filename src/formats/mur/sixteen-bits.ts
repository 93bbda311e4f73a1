import { invalidContainer } from './format.ts';

/** Smaller tensors save little: they stay in the form that every release reads. */
const LEAST_ENTRIES = 256;
const MOST = 2 ** 15 - 1;
const MANTISSA_BITS = 23;
const EXPONENT_BIAS = 127;
const HEAD_BYTES = 1;

/** Of a tensor with so many entries. */
export function sixteenBitBytes(entries: number): number {
  return HEAD_BYTES + 2 * entries;
}

/**
 * A tensor whose entries are whole multiples of one power of two, below 2^15 of them: its exponent, then the multiples, little-endian. Null where
 * they are not, or not worth it.
 */
export function inSixteenBits(tensor: Float32Array): Uint8Array | null {
  if (tensor.length < LEAST_ENTRIES) return null;
  let [most, exponent] = [0, Number.POSITIVE_INFINITY];
  for (const value of tensor) {
    if (value === 0) continue;
    most = Math.max(most, Math.abs(value));
    exponent = Math.min(exponent, lowestBit(value));
    if (most > MOST * 2 ** exponent) return null;
  }
  if (most === 0 || exponent < -128) return null;
  const view = new DataView(new ArrayBuffer(sixteenBitBytes(tensor.length)));
  view.setInt8(0, exponent);
  tensor.forEach((value, i) => view.setInt16(HEAD_BYTES + 2 * i, value / 2 ** exponent, true));
  return new Uint8Array(view.buffer);
}

/** Throws MESSAGE_INVALID where an entry is none of float32. */
export function fromSixteenBits(bytes: Uint8Array): Float32Array {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const unit = 2 ** view.getInt8(0);
  const entries = new Float32Array((bytes.length - HEAD_BYTES) / 2);
  for (let i = 0; i < entries.length; i++) entries[i] = unit * view.getInt16(HEAD_BYTES + 2 * i, true);
  if (!entries.every(Number.isFinite)) throw invalidContainer('values', 'holds what is no number');
  return entries;
}

/** The exponent of the lowest bit that a number of float32 needs. */
function lowestBit(value: number): number {
  const bits = new Uint32Array(Float32Array.of(value).buffer)[0]!;
  const exponent = (bits >>> MANTISSA_BITS) & 0xff;
  const mantissa = (bits & (2 ** MANTISSA_BITS - 1)) | (exponent > 0 ? 2 ** MANTISSA_BITS : 0);
  return Math.max(1, exponent) - EXPONENT_BIAS - MANTISSA_BITS + 31 - Math.clz32(mantissa & -mantissa);
}
