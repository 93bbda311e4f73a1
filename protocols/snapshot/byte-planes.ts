import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import { invalidMessage, type MurmurError } from '../../src/support/errors.ts';

const BYTES_PER_ENTRY = 4;

/**
 * Compresses `values - start`. The differences are zigzag-encoded and split into four byte planes, so the high bytes of
 * weights that barely changed form runs of zeros. Brotli at quality 1 shrinks the planes to between a quarter and a
 * half of their size, at a few hundred MB/s. See README.md for measurements.
 */
export function compress(values: Int32Array, start: Int32Array): Uint8Array {
  const size = values.length;
  const planes = new Uint8Array(BYTES_PER_ENTRY * size);
  for (let i = 0; i < size; i++) {
    const difference = (values[i]! - start[i]!) | 0;
    const zigzag = (difference << 1) ^ (difference >> 31);
    planes[i] = zigzag;
    planes[size + i] = zigzag >>> 8;
    planes[2 * size + i] = zigzag >>> 16;
    planes[3 * size + i] = zigzag >>> 24;
  }
  // Limit the window to the input size: allocating the default window takes longer than compressing a small snapshot.
  const windowBits = Math.min(
    constants.BROTLI_DEFAULT_WINDOW,
    Math.max(constants.BROTLI_MIN_WINDOW_BITS, Math.ceil(Math.log2(planes.length)) + 1),
  );
  const params = {
    [constants.BROTLI_PARAM_QUALITY]: 1,
    [constants.BROTLI_PARAM_SIZE_HINT]: planes.length,
    [constants.BROTLI_PARAM_LGWIN]: windowBits,
  };
  return brotliCompressSync(planes, { params });
}

/** The inverse of `compress`. Throws MESSAGE_INVALID. */
export function decompress(body: Uint8Array, start: Int32Array): Int32Array {
  const size = start.length;
  const planes = inflate(body, BYTES_PER_ENTRY * size);
  const values = new Int32Array(size);
  for (let i = 0; i < size; i++) {
    const low = planes[i]! | (planes[size + i]! << 8);
    const zigzag = low | (planes[2 * size + i]! << 16) | (planes[3 * size + i]! << 24);
    values[i] = start[i]! + ((zigzag >>> 1) ^ -(zigzag & 1));
  }
  return values;
}

/** Decompresses all of `body` into exactly `length` bytes. Never allocates more, even for hostile input. */
function inflate(body: Uint8Array, length: number): Uint8Array {
  try {
    // Node's type definitions do not reflect that `info: true` changes the return type.
    const options = { maxOutputLength: length, info: true };
    const result = brotliDecompressSync(body, options) as unknown;
    const { buffer, engine } = result as { buffer: Uint8Array; engine: { bytesWritten: number } };
    if (buffer.length === length && engine.bytesWritten === body.length) return buffer;
  } catch {
    // The body is not valid Brotli, is truncated, or expands beyond `length`.
  }
  throw invalidSnapshot('values', `do not decompress to ${length} bytes`);
}

export function invalidSnapshot(field: string, problem: string): MurmurError {
  return invalidMessage('snapshot', field, problem);
}
