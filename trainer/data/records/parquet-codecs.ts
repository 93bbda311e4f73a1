import { brotliDecompressSync, constants, gunzipSync } from 'node:zlib';
import type { Compressors } from 'hyparquet';
import { compressors } from 'hyparquet-compressors';

type Decompress = (input: Uint8Array, options: { chunkSize: number; maxOutputLength: number }) => Uint8Array;

/**
 * Node's decompressors, which are several times faster than those in JavaScript. That for Zstandard is left out,
 * because it returns wrong bytes for damaged pages that fzstd rejects.
 */
const NATIVE: Readonly<Record<string, Decompress>> = {
  BROTLI: brotliDecompressSync,
  GZIP: gunzipSync,
};
/** A page's header can declare any size, so no more than this is allocated in advance. */
const MAX_CHUNK_BYTES = 2 ** 24;

/** The decompressors of Parquet pages. */
export const codecs: Compressors = Object.fromEntries(
  Object.entries(compressors).map(([codec, decompress]) => [
    codec,
    // An all-null column has an empty dictionary page, which the LZ4 decoder rejects.
    (input: Uint8Array, length: number) =>
      length === 0 ? new Uint8Array() : (natively(NATIVE[codec], input, length) ?? decompress(input, length)),
  ]),
);

/** Returns null unless Node decompresses the whole page. The library then decides whether it is damaged. */
function natively(decompress: Decompress | undefined, input: Uint8Array, length: number): Uint8Array | null {
  try {
    const chunkSize = Math.min(length + constants.Z_MIN_CHUNK, MAX_CHUNK_BYTES);
    const page = decompress?.(input, { chunkSize, maxOutputLength: length });
    return page?.length === length ? new Uint8Array(page.buffer, page.byteOffset, length) : null;
  } catch {
    return null;
  }
}
