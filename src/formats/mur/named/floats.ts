import { toHalf } from '../../../entropy-coding/half.ts';
import { fromHalves, toHalves } from '../../../kernels/halves.ts';
import { asBytes } from '../../../support/bytes.ts';
import type { Dtype } from './header.ts';

/** The types that may be stored compressed. */
export type FloatType = 'F32' | 'F16' | 'BF16';

export function isFloatType(dtype: Dtype): dtype is FloatType {
  return dtype === 'F32' || dtype === 'F16' || dtype === 'BF16';
}

/** The bit patterns of floats. */
export type Words = Uint32Array | Uint16Array;

/** Returns a view of the bit patterns of the elements. */
export function wordsOf({ buffer, byteOffset, length }: Uint8Array, dtype: FloatType): Words {
  if (dtype === 'F32') return new Uint32Array(buffer, byteOffset, length / 4);
  return new Uint16Array(buffer, byteOffset, length / 2);
}

export function toFloats(bytes: Uint8Array, dtype: FloatType): Float32Array {
  const words = wordsOf(bytes, dtype);
  if (dtype === 'F32') return new Float32Array(words.buffer, words.byteOffset, words.length);
  const values = new Float32Array(words.length);
  fromHalves(values, words as Uint16Array, dtype === 'F16' ? 'float16' : 'bfloat16');
  return values;
}

/** Rounds to the nearest value of the type, and ties to even, as PyTorch does. */
export function fromFloats(values: Float32Array, dtype: FloatType): Uint8Array {
  if (dtype === 'F32') return asBytes(values);
  if (dtype === 'F16') {
    const halves = new Float16Array(values.length);
    for (let i = 0; i < halves.length; i++) halves[i] = toHalf(values[i]!);
    return asBytes(halves);
  }
  const words = new Uint16Array(values.length);
  toHalves(words, values, 'bfloat16');
  return asBytes(words);
}
