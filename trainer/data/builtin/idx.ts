import { gunzipSync } from 'node:zlib';
import { MurmurError } from '../../../src/support/errors.ts';

/** The maximum number of samples in one file, which is sixteen times MNIST's. */
export const MAX_IDX_SAMPLES = 1_000_000;
/** The maximum width and height of an image. It exceeds that of any data set published as IDX. */
export const MAX_IDX_SIDE = 1024;
/**
 * The maximum decompressed size of one file, which stops decompression bombs. The largest IDX data set, EMNIST ByClass,
 * takes 547 MB.
 */
export const MAX_IDX_BYTES = 5 * 2 ** 27;

/** Maps each IDX type code to the size of an element and a function that reads one. */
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

/** An array of bytes. `shape` is the number of samples, followed by the shape of one sample. */
export interface IdxArray {
  readonly file: string;
  readonly shape: readonly number[];
  readonly bytes: Uint8Array;
}

/**
 * Parses LeCun's IDX format (see "file format" on the MNIST page): two zero bytes, the element type, the number of
 * dimensions, each dimension as a big-endian uint32, and the elements. Gzip is detected automatically. Other element
 * types are converted to bytes: integers from 0 to 255 are kept, and pixels from 0 to 1 are multiplied by 255.
 *
 * @param file the file name for error messages
 * @param dimensions 1 for labels, or 3 for images. Color images may have a fourth dimension.
 * @throws DATA_CORRUPT, whose `field` is the invalid header field
 */
export function parseIdx(file: string, content: Uint8Array, dimensions: 1 | 3): IdxArray {
  const bytes = isGzip(content) ? unpack(file, content) : content;
  const [, , type = 0, rank = 0] = bytes;
  const headerBytes = 4 + 4 * Math.max(1, rank);
  if (bytes.length < 8)
    throw corrupt(file, 'header', `the file has ${bytes.length} bytes, but the header needs at least 8`);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint16(0) !== 0)
    throw corrupt(file, 'magic', 'the file does not start with the two zero bytes of the IDX format');
  const element = types[type];
  if (element === undefined) throw corrupt(file, 'type', `${type} is not a valid IDX element type`);
  const isColored = dimensions === 3 && rank === 4;
  if (rank !== dimensions && !isColored) {
    const expected = dimensions === 1 ? 'a label file must have 1' : 'an image file must have 3 (count, height, width)';
    const hint = 'check that the image and label files are not swapped';
    const found = `${rank} ${rank === 1 ? 'dimension' : 'dimensions'}`;
    throw corrupt(file, 'dimensions', `the array has ${found}, but ${expected}`, hint);
  }
  if (bytes.length < headerBytes) {
    throw corrupt(file, 'header', `the file has ${bytes.length} bytes, but the header needs ${headerBytes}`);
  }

  const shape = Array.from({ length: rank }, (_, axis) => view.getUint32(4 + 4 * axis));
  shape.forEach((side, axis) => {
    const most = axis === 0 ? MAX_IDX_SAMPLES : MAX_IDX_SIDE;
    if (side < 1 || side > most) throw corrupt(file, `shape[${axis}]`, `${side} is outside the range 1 to ${most}`);
  });
  if (isColored && shape[3] !== 1 && shape[3] !== 3) {
    const problem = `the images have ${shape[3]} channels instead of 1 or 3`;
    throw corrupt(
      file,
      'shape[3]',
      problem,
      'save them channels-last, with the shape (count, height, width, channels)',
    );
  }
  const count = shape.reduce((product, side) => product * side, 1);
  if (bytes.length !== headerBytes + count * element.bytes) {
    const problem =
      `the file has ${bytes.length - headerBytes} bytes of data, ` +
      `but the shape ${shape.join('x')} needs ${count * element.bytes}`;
    throw corrupt(file, 'elements', problem);
  }
  const elements = new DataView(bytes.buffer, bytes.byteOffset + headerBytes);
  const values =
    type === UINT8
      ? new Uint8Array(bytes.buffer, bytes.byteOffset + headerBytes, count)
      : asBytes(file, count, (index) => element.read(elements, index * element.bytes), dimensions === 1);
  return { file, shape, bytes: values };
}

/** Converts elements of another type to bytes. Throws DATA_CORRUPT if they are out of range. */
function asBytes(file: string, count: number, valueAt: (index: number) => number, areLabels: boolean): Uint8Array {
  let lowest = Number.POSITIVE_INFINITY;
  let highest = Number.NEGATIVE_INFINITY;
  let areWhole = true;
  for (let index = 0; index < count; index++) {
    const value = valueAt(index);
    if (Number.isNaN(value)) throw corrupt(file, `element ${index}`, 'the value is NaN', 'replace it with a number');
    lowest = Math.min(lowest, value);
    highest = Math.max(highest, value);
    areWhole &&= Number.isInteger(value);
  }
  const areShares = !areLabels && !areWhole && highest <= 1;
  if (lowest >= 0 && highest <= WHITE && (areWhole || areShares)) {
    return Uint8Array.from({ length: count }, (_, index) => Math.round(valueAt(index) * (areShares ? WHITE : 1)));
  }
  const problem = `the values range from ${lowest} to ${highest}`;
  if (areLabels) throw corrupt(file, 'labels', problem, `use integers from 0 to ${WHITE}`);
  throw corrupt(file, 'pixels', problem, `use integers from 0 (black) to ${WHITE} (white), or floats from 0 to 1`);
}

function isGzip(content: Uint8Array): boolean {
  return content[0] === 0x1f && content[1] === 0x8b;
}

function unpack(file: string, content: Uint8Array): Uint8Array {
  try {
    return gunzipSync(content, { maxOutputLength: MAX_IDX_BYTES });
  } catch (error) {
    throw corrupt(file, 'gzip', `the file cannot be decompressed (${error instanceof Error ? error.message : error})`);
  }
}

export function corrupt(file: string, field: string, problem: string, hint = 'download the file again'): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file, field, problem, hint });
}
