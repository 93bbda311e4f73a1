/**
 * Decodes flat Parquet columns page by page. hyparquet parses the pages, but its own readers put the values into
 * ordinary arrays, where each number becomes an object.
 */
import type { DataReader, DecodedArray, PageHeader } from 'hyparquet';
import { parquetHeader, readPage } from 'hyparquet/src/column.js';
import { convert } from 'hyparquet/src/convert.js';
import { decompressPage, readDataPage, readDataPageV2 } from 'hyparquet/src/datapage.js';
import { grown } from '../tables/grown.ts';
import { type ColumnDecoder, indexedPage } from './parquet-indices.ts';
import type { ColumnValues } from './records.ts';

/** The position of a null among a page's values. */
const NULL = -1;

/** Yields the values of each data page in a column chunk, each valid until the next. Throws an `Error` if the chunk is damaged. */
export function* pagesOf(chunk: ArrayBuffer, decoder: ColumnDecoder): Generator<ColumnValues> {
  const reader: DataReader = { view: new DataView(chunk), offset: 0 };
  const pages = new PageDecoder(decoder);
  while (reader.offset < chunk.byteLength - 1) {
    const header = parquetHeader(reader);
    if (header.type === 'DICTIONARY_PAGE') {
      pages.dictionary = columnValues(convert(readPage(reader, header, decoder, undefined, 0).data!, decoder));
      continue;
    }
    const bytes = new Uint8Array(chunk, reader.offset, header.compressed_page_size);
    reader.offset += bytes.length;
    yield pages.decode(bytes, header);
  }
}

/** Reads a column's values in pieces of any length, wherever its pages end. */
export class PageCursor {
  readonly #pages: Iterator<ColumnValues>;
  #page: ColumnValues = [];
  #used = 0;

  constructor(pages: Iterator<ColumnValues>) {
    this.#pages = pages;
  }

  /** Returns values that are valid until the next call. Throws an `Error` if the column has fewer. */
  take(count: number): ColumnValues {
    const parts: ColumnValues[] = [];
    for (let left = count; left > 0; left -= parts.at(-1)!.length) {
      while (this.#used === this.#page.length) this.#turnPage();
      const start = this.#used;
      this.#used = Math.min(start + left, this.#page.length);
      const page = this.#page;
      // The next page reuses this one's array, so only the last part may be a view.
      parts.push(
        page instanceof Float64Array && this.#used - start === left
          ? page.subarray(start, this.#used)
          : page.slice(start, this.#used),
      );
    }
    return parts.length === 1 ? parts[0]! : joined(parts, count);
  }

  #turnPage(): void {
    const next = this.#pages.next();
    if (next.done) throw new Error('a column has fewer values than its row group has rows');
    this.#page = next.value;
    this.#used = 0;
  }
}

/** Decodes the data pages of one column chunk. It reuses its arrays, because the first write to new memory is slow. */
class PageDecoder {
  dictionary: ColumnValues | undefined;
  readonly #column: ColumnDecoder;
  #numbers = new Float64Array(0);

  constructor(column: ColumnDecoder) {
    this.#column = column;
  }

  /** Returns values that are valid until the next call. */
  decode(bytes: Uint8Array, header: PageHeader): ColumnValues {
    const column = this.#column;
    const { encoding } = dataHeaderOf(header);
    if (this.dictionary !== undefined && encoding.endsWith('_DICTIONARY')) {
      const { levels, indices } = indexedPage(bytes, header, column);
      return this.#gathered(this.dictionary, positionsOf(levels, indices));
    }
    const { dataPage, definitionLevels: levels } = plainPage(bytes, header, column);
    const values = columnValues(convert(dataPage, column));
    return values.length < levels.length ? this.#gathered(values, positionsOf(levels, null)) : values;
  }

  #gathered(values: ColumnValues, positions: Int32Array): ColumnValues {
    for (let row = 0; row < positions.length; row++)
      if (positions[row]! >= values.length)
        throw new Error('a row refers to a value that its page or dictionary lacks');
    if (!(values instanceof Float64Array)) return gatheredOthers(values, positions);
    this.#numbers = grown(this.#numbers, positions.length);
    return gatherNumbers(values, positions, this.#numbers.subarray(0, positions.length));
  }
}

function dataHeaderOf({ type, data_page_header, data_page_header_v2 }: PageHeader) {
  if (type === 'DATA_PAGE_V2' && data_page_header_v2) return data_page_header_v2;
  if (type === 'DATA_PAGE' && data_page_header) return data_page_header;
  throw new Error(`parquet unsupported page type: ${type}`);
}

/** Decodes a page that holds the values themselves. */
function plainPage(bytes: Uint8Array, header: PageHeader, column: ColumnDecoder) {
  if (header.type === 'DATA_PAGE_V2') return readDataPageV2(bytes, header, column);
  const page = decompressPage(bytes, header.uncompressed_page_size, column.codec, column.compressors);
  return readDataPage(page, header.data_page_header!, column);
}

/** Converts numbers to doubles, unless that would round one or make it look like a null. */
function columnValues(values: DecodedArray): ColumnValues {
  if (Array.isArray(values)) return values;
  const isWide = values instanceof BigInt64Array || values instanceof BigUint64Array;
  const doubles = isWide ? safeIntegers(values) : values instanceof Float64Array ? values : new Float64Array(values);
  return doubles.includes(Number.NaN) ? [...values] : doubles;
}

/** Converts integers without creating a `bigint` for each. Those that a double may round become NaN. */
function safeIntegers(integers: BigInt64Array | BigUint64Array): Float64Array {
  const words = new Int32Array(integers.buffer, integers.byteOffset, 2 * integers.length);
  const least = integers instanceof BigInt64Array ? Number.MIN_SAFE_INTEGER : 0;
  const doubles = new Float64Array(integers.length);
  for (let at = 0; at < doubles.length; at++) {
    const value = words[2 * at + 1]! * 2 ** 32 + (words[2 * at]! >>> 0);
    doubles[at] = value >= least && value <= Number.MAX_SAFE_INTEGER ? value : Number.NaN;
  }
  return doubles;
}

/**
 * Returns where each row's value is: at its index in a dictionary, or else next in the page.
 *
 * @param levels 0 for each null, and 1 for each value. A required column has none.
 */
function positionsOf(levels: ArrayLike<number>, indices: Int32Array | null): Int32Array {
  if (indices !== null && indices.length >= levels.length) return indices;
  const positions = new Int32Array(levels.length);
  for (let row = 0, next = 0; row < levels.length; row++) {
    if (levels[row] === 0) positions[row] = NULL;
    else positions[row] = indices === null ? next++ : indices[next++]!;
  }
  return positions;
}

function gatherNumbers(values: Float64Array, positions: Int32Array, into: Float64Array): Float64Array {
  for (let row = 0; row < into.length; row++) {
    const position = positions[row]!;
    if (position === NULL) into[row] = Number.NaN;
    else into[row] = values[position]!;
  }
  return into;
}

function gatheredOthers(values: readonly unknown[], positions: Int32Array): unknown[] {
  const others = new Array<unknown>(positions.length);
  for (let row = 0; row < others.length; row++) others[row] = positions[row] === NULL ? null : values[positions[row]!];
  return others;
}

function joined(parts: readonly ColumnValues[], count: number): ColumnValues {
  if (!parts.every((part) => part instanceof Float64Array)) {
    const withNulls = (numbers: Float64Array) => Array.from(numbers, (value) => (Number.isNaN(value) ? null : value));
    return ([] as unknown[]).concat(...parts.map((part) => (part instanceof Float64Array ? withNulls(part) : part)));
  }
  const numbers = new Float64Array(count);
  let filled = 0;
  for (const part of parts) {
    numbers.set(part, filled);
    filled += part.length;
  }
  return numbers;
}
