import { corrupt, joined, type NpyArray, NpyElements, type NpyHeader, RECORDS } from './npy-array.ts';

/** NumPy writes under a hundred bytes of it. */
const MAX_HEADER_BYTES = 2 ** 16;

/**
 * Reads NumPy's format (NEP 1): a magic text, a version, a header in Python's spelling, then the elements. It takes no more of
 * `pieces` than the samples need.
 *
 * @param wanted how many samples, by what the header says
 * @throws DATA_CORRUPT
 */
export async function readNpy(
  file: string,
  pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  wanted: (header: NpyHeader) => number,
): Promise<NpyArray> {
  let pending: Uint8Array = new Uint8Array(0);
  let elements: NpyElements | null = null;
  for await (const piece of pieces) {
    const bytes = elements === null ? joined(pending, piece) : piece;
    if (elements === null) {
      const end = headerEnd(file, bytes);
      if (end === null || bytes.length < end) {
        pending = bytes;
        continue;
      }
      const header = parseHeader(file, bytes.subarray(0, end));
      elements = new NpyElements(file, header, wanted(header));
      elements.take(bytes.subarray(end));
    } else elements.take(bytes);
    if (elements.isFull) break;
  }
  if (elements === null) throw corrupt(file, 'header', 'ends too early');
  return elements.array();
}

/** Reads only the header, whatever the type of the elements, and returns it with its length in bytes. Throws DATA_CORRUPT. */
export async function readNpyHeader(
  file: string,
  pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): Promise<{ header: NpyHeader; headerBytes: number }> {
  let bytes: Uint8Array = new Uint8Array(0);
  for await (const piece of pieces) {
    bytes = joined(bytes, piece);
    const end = headerEnd(file, bytes);
    if (end !== null && bytes.length >= end)
      return { header: parseHeader(file, bytes.subarray(0, end)), headerBytes: end };
  }
  throw corrupt(file, 'header', 'ends too early');
}

/** Null where more bytes are needed to tell. */
function headerEnd(file: string, bytes: Uint8Array): number | null {
  if (bytes.length < 12) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint32(0) !== 0x93_4e_55_4d || view.getUint16(4) !== 0x50_59)
    throw corrupt(file, 'magic', 'is not that of NumPy');
  const isFirst = view.getUint8(6) === 1;
  const length = isFirst ? view.getUint16(8, true) : view.getUint32(8, true);
  if (length > MAX_HEADER_BYTES)
    throw corrupt(file, 'header', `has ${length} bytes where ${MAX_HEADER_BYTES} are the most`);
  return (isFirst ? 10 : 12) + length;
}

function parseHeader(file: string, bytes: Uint8Array): NpyHeader {
  const text = new TextDecoder('latin1').decode(bytes);
  const [, type = RECORDS] = /'descr':\s*'([^']+)'/.exec(text) ?? [];
  const [, order] = /'fortran_order':\s*(True|False)/.exec(text) ?? [];
  const [, sides] = /'shape':\s*\(([\d, L]*)\)/.exec(text) ?? [];
  if (order === undefined || sides === undefined) throw corrupt(file, 'header', 'lacks shape or order');
  const shape = (sides.match(/\d+/g) ?? []).map(Number);
  return { type, isFortran: order === 'True', shape };
}
