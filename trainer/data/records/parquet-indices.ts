/** Decodes the pages of a flat Parquet column that hold dictionary indices, as most pages do. */
import type { PageHeader } from 'hyparquet';
import type { convert } from 'hyparquet/src/convert.js';
import { decompressPage } from 'hyparquet/src/datapage.js';
import { grown } from '../tables/grown.ts';
import { decodeHybrid } from './parquet-hybrid.ts';

export type ColumnDecoder = Parameters<typeof convert>[1];

/** In a page of version 1, the definition levels follow their length. */
const LENGTH_BYTES = 4;

let [allLevels, allIndices] = [new Int32Array(0), new Int32Array(0)];

/**
 * Returns a page's definition levels, of which a required column has none, and the indices of its values. Both are valid
 * until the next call. Throws an `Error` if the page is damaged.
 */
export function indexedPage(
  bytes: Uint8Array,
  header: PageHeader,
  column: ColumnDecoder,
): { levels: Int32Array; indices: Int32Array } {
  const isOptional = column.element.repetition_type !== 'REQUIRED';
  const count = (header.data_page_header_v2 ?? header.data_page_header)!.num_values;
  const [levelBytes, indexBytes] = sectionsOf(bytes, header, column, isOptional);
  [allLevels, allIndices] = [grown(allLevels, count), grown(allIndices, count)];
  const levels = allLevels.subarray(0, isOptional ? count : 0);
  decodeHybrid(levelBytes, 1, levels);
  let present = count;
  for (let row = 0; row < levels.length; row++) if (levels[row] === 0) present--;
  const indices = allIndices.subarray(0, present);
  const [width] = indexBytes;
  if (width === 0) indices.fill(0);
  else decodeHybrid(indexBytes.subarray(1), width ?? 0, indices);
  return { levels, indices };
}

function sectionsOf(
  bytes: Uint8Array,
  { uncompressed_page_size: size, data_page_header_v2: v2 }: PageHeader,
  { codec, compressors }: ColumnDecoder,
  isOptional: boolean,
): [levels: Uint8Array, indices: Uint8Array] {
  if (v2 === undefined) {
    const page = decompressPage(bytes, size, codec, compressors);
    const end = isOptional
      ? LENGTH_BYTES + new DataView(page.buffer, page.byteOffset, page.length).getUint32(0, true)
      : 0;
    return [page.subarray(LENGTH_BYTES, end), page.subarray(end)];
  }
  // Version 2 does not compress its levels.
  const start = v2.repetition_levels_byte_length;
  const end = start + v2.definition_levels_byte_length;
  const rest = bytes.subarray(end);
  const isCompressed = v2.is_compressed !== false && rest.length > 0;
  return [bytes.subarray(start, end), isCompressed ? decompressPage(rest, size - end, codec, compressors) : rest];
}
