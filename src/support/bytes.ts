import { endianness } from 'node:os';

/** Encodes a non-negative integer as unsigned LEB128: seven bits per byte, least significant first. */
export function leb128(value: number): number[] {
  const bytes: number[] = [];
  let rest = value;
  for (; rest > 0x7f; rest = Math.floor(rest / 128)) bytes.push((rest % 128) | 0x80);
  bytes.push(rest);
  return bytes;
}

/** Returns whether two arrays are identical byte for byte. */
export function sameBits(a: Uint8Array | Float32Array, b: Uint8Array | Float32Array): boolean {
  return a === b || (a.byteLength === b.byteLength && Buffer.compare(asBytes(a), asBytes(b)) === 0);
}

/** Returns a view of the same memory. */
export function asBytes({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}

/** Returns the little-endian bytes of a 32-bit array. On little-endian machines the result shares its memory. */
export function bytesOfEntries({ buffer, byteOffset, byteLength }: Int32Array | Float32Array): Uint8Array {
  const bytes = new Uint8Array(buffer, byteOffset, byteLength);
  return endianness() === 'BE' ? Buffer.from(bytes).swap32() : bytes;
}

/** Copies little-endian bytes into a buffer for a 32-bit array. Returns null if the length is not a multiple of 4. */
export function entriesOfBytes(bytes: Uint8Array): ArrayBuffer | null {
  if (bytes.length % 4 !== 0) return null;
  const { buffer } = new Uint8Array(bytes);
  if (endianness() === 'BE') Buffer.from(buffer).swap32();
  return buffer;
}

/** Returns a function that lends a buffer of any length, which is valid until its next call. */
export function reusedBuffer(): (length: number) => Uint8Array {
  let bytes = new Uint8Array(0);
  return (length) => {
    if (length > bytes.length) bytes = new Uint8Array(length);
    return bytes.subarray(0, length);
  };
}
