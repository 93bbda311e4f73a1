/** Up to this width, the bits that are read at once fit in 32. It is enough for a dictionary of 16 million values. */
export const MAX_HYBRID_WIDTH = 24;

/**
 * Fills `into` from Parquet's hybrid of run-length encoding and bit packing. hyparquet's decoder branches for every
 * byte, which took a quarter of the time for a table of numbers. Throws an `Error` if the bytes end first.
 */
export function decodeHybrid(bytes: Uint8Array, width: number, into: Int32Array): void {
  if (width > MAX_HYBRID_WIDTH) throw new Error(`a run of values has ${width} bits for each`);
  for (let at = 0, filled = 0; filled < into.length;) {
    let header = 0;
    for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 0x80) {
      if (at >= bytes.length || scale > 2 ** 28) throw new Error('a run of values has no valid header');
      byte = bytes[at++]!;
      header += (byte & 0x7f) * scale;
    }
    const isPacked = header % 2 === 1;
    const length = Math.floor(header / 2);
    // The last group of eight may be padded or cut short.
    const count = Math.min(isPacked ? 8 * length : length, into.length - filled);
    const size = Math.ceil(((isPacked ? count : 1) * width) / 8);
    if (at + size > bytes.length) throw new Error('a run of values is cut short');
    if (isPacked) unpack(bytes, at, width, into, filled, filled + count);
    else into.fill(littleEndian(bytes, at, size), filled, filled + count);
    at += size;
    filled += count;
  }
}

function unpack(bytes: Uint8Array, start: number, width: number, into: Int32Array, from: number, to: number): void {
  const mask = (1 << width) - 1;
  for (let index = from, at = start, bits = 0, held = 0; index < to; index++) {
    for (; held < width; held += 8) bits |= bytes[at++]! << held;
    into[index] = bits & mask;
    bits >>>= width;
    held -= width;
  }
}

function littleEndian(bytes: Uint8Array, start: number, size: number): number {
  let value = 0;
  for (let at = 0; at < size; at++) value |= bytes[start + at]! << (8 * at);
  return value;
}
