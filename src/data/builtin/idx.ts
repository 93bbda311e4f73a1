import { gunzipSync } from 'node:zlib';
import { MurmurError } from '../../support/errors.ts';

/** The most samples of one file: sixteen times MNIST's. */
export const MAX_IDX_SAMPLES = 1_000_000;
/** The most pixels along one side of an image: more than any data set that ships as IDX. */
export const MAX_IDX_SIDE = 1024;
/**
 * The most bytes of one file, unpacked: EMNIST by class, the largest set of this format, takes 547 MB, and a compression bomb is
 * stopped before it hurts.
 */
export const MAX_IDX_BYTES = 5 * 2 ** 27;

/** By its number in the format, an element's size and how it is read. */
const types: Readonly<Record<number, { bytes: number; read: (view: DataView, at: number) => number }>> = {
  8: { bytes: 1, read: (view, at) => view.getUint8(at) },
  9: { bytes: 1, read: (view, at) => view.getInt8(at) },
  11: { bytes: 2, read: (view, at) => view.getInt16(at) },
  12: { bytes: 4, read: (view, at) => view.getInt32(at) },
  13: { bytes: 4, read: (view, at) => view.getFloat32(at) },
  14: { bytes: 8, read: (view, at) => view.getFloat64(at) },
};
const UINT8 = 8;
const WHITE = 255;

/** An array of bytes: `shape[0]` samples, then their sides where they have any. */
export interface IdxArray {
  readonly file: string;
  readonly shape: readonly number[];
  readonly bytes: Uint8Array;
}

/**
 * Reads LeCun's IDX format (the MNIST page, "file format"): two zero bytes, element type, number of dimensions, each
 * dimension as a big-endian uint32, then the elements. Gzipped content is known by its first bytes. Elements of other types become
 * bytes: labels and pixels from 0 to 255 as they are, pixels from 0 to 1 as shares of white.
 *
 * @param file the name that errors carry
 * @param dimensions 1 for labels, 3 for pictures; these have a fourth where they are in color
 * @throws DATA_CORRUPT naming the field of the header that is wrong
 */
export function parseIdx(file: string, content: Uint8Array, dimensions: 1 | 3): IdxArray {
  const bytes = isGzip(content) ? unpack(file, content) : content;
  const [, , type = 0, rank = 0] = bytes;
  const headerBytes = 4 + 4 * Math.max(1, rank);
  if (bytes.length < 8) throw corrupt(file, 'header', `has ${bytes.length} bytes where 8 are the least`);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint16(0) !== 0) throw corrupt(file, 'magic', 'does not begin with two zero bytes');
  const element = types[type];
  if (element === undefined) throw corrupt(file, 'type', `is ${type}, which the format does not know`);
  const isColored = dimensions === 3 && rank === 4;
  if (rank !== dimensions && !isColored) {
    const problem = `are ${rank} where ${dimensions === 1 ? 'labels have 1' : 'pictures have 3: count, height, width'}`;
    throw corrupt(file, 'dimensions', problem, 'give each file what its name says: pictures, or a label for each');
  }
  if (bytes.length < headerBytes) {
    throw corrupt(file, 'header', `has ${bytes.length} bytes where ${headerBytes} are needed`);
  }

  const shape = Array.from({ length: rank }, (_, axis) => view.getUint32(4 + 4 * axis));
  shape.forEach((side, axis) => {
    const most = axis === 0 ? MAX_IDX_SAMPLES : MAX_IDX_SIDE;
    if (side < 1 || side > most) throw corrupt(file, `shape[${axis}]`, `is ${side}, outside 1 to ${most}`);
  });
  if (isColored && shape[3] !== 1 && shape[3] !== 3) {
    const problem = `is ${shape[3]} where a pixel has 1 or 3 channels`;
    throw corrupt(
      file,
      'shape[3]',
      problem,
      'write the channels of a pixel side by side: count, height, width, channels',
    );
  }
  const count = shape.reduce((product, side) => product * side, 1);
  if (bytes.length !== headerBytes + count * element.bytes) {
    const problem = `take ${bytes.length - headerBytes} bytes where the shape ${shape.join('x')} needs ${count * element.bytes}`;
    throw corrupt(file, 'elements', problem);
  }
  const elements = new DataView(bytes.buffer, bytes.byteOffset + headerBytes);
  const values =
    type === UINT8
      ? new Uint8Array(bytes.buffer, bytes.byteOffset + headerBytes, count)
      : asBytes(file, count, (index) => element.read(elements, index * element.bytes), dimensions === 1);
  return { file, shape, bytes: values };
}

/** Throws DATA_CORRUPT where some are no bytes. */
function asBytes(file: string, count: number, valueAt: (index: number) => number, areLabels: boolean): Uint8Array {
  let [lowest, highest, areWhole] = [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY, true];
  for (let index = 0; index < count; index++) {
    const value = valueAt(index);
    if (Number.isNaN(value)) throw corrupt(file, `element ${index}`, 'is no number', 'write the file anew without it');
    lowest = Math.min(lowest, value);
    highest = Math.max(highest, value);
    areWhole &&= Number.isInteger(value);
  }
  const areShares = !areLabels && !areWhole && highest <= 1;
  if (lowest >= 0 && highest <= WHITE && (areWhole || areShares)) {
    return Uint8Array.from({ length: count }, (_, index) => Math.round(valueAt(index) * (areShares ? WHITE : 1)));
  }
  const problem = `go from ${lowest} to ${highest}`;
  if (areLabels) throw corrupt(file, 'labels', problem, `write whole numbers from 0 to ${WHITE}`);
  throw corrupt(file, 'pixels', problem, `write them from 0 (black) to ${WHITE} (white), or to 1`);
}

function isGzip(content: Uint8Array): boolean {
  return content[0] === 0x1f && content[1] === 0x8b;
}

function unpack(file: string, content: Uint8Array): Uint8Array {
  try {
    return gunzipSync(content, { maxOutputLength: MAX_IDX_BYTES });
  } catch (error) {
    throw corrupt(file, 'gzip', `cannot be unpacked (${error instanceof Error ? error.message : error})`);
  }
}

function corrupt(
  file: string,
  field: string,
  problem: string,
  hint = 'fetch the file again from its source',
): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file, field, problem, hint });
}
