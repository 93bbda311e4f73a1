import { type AsyncBuffer, type Compressors, type FileMetaData, type ParquetScan, parquetScan } from 'hyparquet';
import { compressors } from 'hyparquet-compressors';

/**
 * The decompressors, wrapped to accept the empty dictionary page of an all-null column, which the LZ4 decoder rejects.
 */
const codecs: Compressors = Object.fromEntries(
  Object.entries(compressors).map(([codec, decompress]) => [
    codec,
    (input: Uint8Array, length: number) => (length === 0 ? new Uint8Array() : decompress(input, length)),
  ]),
);

/** Reads the footer, unless it is given. */
export function scanOf(file: AsyncBuffer, metadata?: FileMetaData): Promise<ParquetScan> {
  return parquetScan({ file, ...(metadata && { metadata }), compressors: codecs, utf8: false });
}
