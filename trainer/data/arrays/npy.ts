import { basename } from 'node:path';
import { countProgress } from '../../../src/support/progress.ts';
import { joinPieces } from '../../../src/support/spool.ts';
import { corrupt, type NpyArray, NpyElements, type NpyHeader, RECORDS } from './npy-array.ts';

/** The maximum header size. The headers that NumPy writes take only about a hundred bytes. */
const MAX_HEADER_BYTES = 2 ** 16;

/**
 * Reads the .npy format (NEP 1): a magic string, a version, a header written as a Python dict, and the elements. Stops
 * consuming `pieces` once it has the requested samples.
 *
 * @param rows the ascending indices of the samples to read. The default is all.
 * @throws DATA_CORRUPT
 */
export async function readNpy(
  file: string,
  pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  rows?: Uint32Array,
): Promise<NpyArray> {
  let pending: Uint8Array = new Uint8Array(0);
  let elements: NpyElements | null = null;
  using progress = countProgress(`reading ${basename(file)}`, 'byte');
  for await (const piece of pieces) {
    progress.advance(piece.length);
    const bytes = elements === null ? joinPieces([pending, piece]) : piece;
    if (elements === null) {
      const end = headerEnd(file, bytes);
      if (end === null || bytes.length < end) {
        pending = bytes;
        continue;
      }
      const header = parseHeader(file, bytes.subarray(0, end));
      elements = new NpyElements(file, header, rows);
      elements.take(bytes.subarray(end));
    } else elements.take(bytes);
    if (elements.isFull) break;
  }
  if (elements === null) throw corrupt(file, 'header', 'the file is truncated');
  return elements.array();
}

/**
 * Reads only the header, whatever the type of the elements, and returns it with its length in bytes. Throws
 * DATA_CORRUPT.
 */
export async function readNpyHeader(
  file: string,
  pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): Promise<{ header: NpyHeader; headerBytes: number }> {
  let bytes: Uint8Array = new Uint8Array(0);
  for await (const piece of pieces) {
    bytes = joinPieces([bytes, piece]);
    const end = headerEnd(file, bytes);
    if (end !== null && bytes.length >= end)
      return { header: parseHeader(file, bytes.subarray(0, end)), headerBytes: end };
  }
  throw corrupt(file, 'header', 'the file is truncated');
}

/** Returns the offset at which the header ends, or null if more bytes are needed to find it. */
function headerEnd(file: string, bytes: Uint8Array): number | null {
  if (bytes.length < 12) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint32(0) !== 0x93_4e_55_4d || view.getUint16(4) !== 0x50_59)
    throw corrupt(file, 'magic', 'this is not a NumPy file');
  const isFirst = view.getUint8(6) === 1;
  const length = isFirst ? view.getUint16(8, true) : view.getUint32(8, true);
  if (length > MAX_HEADER_BYTES)
    throw corrupt(file, 'header', `the header has ${length} bytes, but the limit is ${MAX_HEADER_BYTES}`);
  return (isFirst ? 10 : 12) + length;
}

function parseHeader(file: string, bytes: Uint8Array): NpyHeader {
  const text = new TextDecoder('latin1').decode(bytes);
  const [, type = RECORDS] = /'descr':\s*'([^']+)'/.exec(text) ?? [];
  const [, order] = /'fortran_order':\s*(True|False)/.exec(text) ?? [];
  const [, sides] = /'shape':\s*\(([\d, L]*)\)/.exec(text) ?? [];
  if (order === undefined || sides === undefined)
    throw corrupt(file, 'header', "'shape' or 'fortran_order' is missing");
  const shape = (sides.match(/\d+/g) ?? []).map(Number);
  return { type, isFortran: order === 'True', shape };
}
