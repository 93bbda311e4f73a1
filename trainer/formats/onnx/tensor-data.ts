import { endianness } from 'node:os';
import { asBytes } from '../../../src/support/bytes.ts';
import { TensorProto_DataType } from './schema/onnx_pb.ts';

export type Numbers = ArrayLike<number>;

/** For each numeric type that the export uses, its size and a function that lays out values as ONNX stores them. */
const numberTypes = {
  UINT4: { bits: 4, pack: nibbles },
  INT4: { bits: 4, pack: nibbles },
  UINT8: { bits: 8, pack: (values) => new Uint8Array(values) },
  INT8: { bits: 8, pack: (values) => new Int8Array(values) },
  INT16: { bits: 16, pack: (values) => new Int16Array(values) },
  UINT32: { bits: 32, pack: (values) => new Uint32Array(values) },
  INT32: { bits: 32, pack: (values) => new Int32Array(values) },
  INT64: { bits: 64, pack: (values) => BigInt64Array.from(values, BigInt) },
  FLOAT16: { bits: 16, pack: (values) => new Float16Array(values) },
  BFLOAT16: { bits: 16, pack: (values) => new Uint16Array(floatBits(values).map((bits) => bits >>> 16)) },
  FLOAT: { bits: 32, pack: asFloats },
  DOUBLE: { bits: 64, pack: (values) => new Float64Array(values) },
} satisfies Record<string, { bits: number; pack(values: Numbers): ArrayBufferView }>;

export type NumberType = keyof typeof numberTypes;
export type ElementType = NumberType | 'BOOL' | 'STRING';

export function typeCode(type: ElementType): number {
  return TensorProto_DataType[type];
}

export function bitsOf(type: NumberType): number {
  return numberTypes[type].bits;
}

/** Returns the `raw_data` of a tensor, which is little-endian. It may share the memory of `values`. */
export function rawData(type: NumberType, values: Numbers): Uint8Array {
  const { bits, pack } = numberTypes[type];
  const bytes = asBytes(pack(values));
  if (endianness() === 'LE' || bits <= 8) return bytes;
  return Buffer.from(bytes)[`swap${bits as 16 | 32 | 64}`]();
}

/** Returns the bit patterns of float32 values. */
export function floatBits(values: Numbers): Uint32Array {
  const { buffer, byteOffset, length } = asFloats(values);
  return new Uint32Array(buffer, byteOffset, length);
}

function asFloats(values: Numbers): Float32Array {
  return values instanceof Float32Array ? values : new Float32Array(values);
}

/** Packs two values into each byte, the first into the low bits. */
function nibbles(values: Numbers): Uint8Array {
  const bytes = new Uint8Array(Math.ceil(values.length / 2));
  for (let i = 0; i < values.length; i++) bytes[i >> 1]! |= (values[i]! & 0xf) << (4 * (i & 1));
  return bytes;
}
