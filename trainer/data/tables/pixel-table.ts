import { POINT, parseCell } from './cells.ts';
import type { Column } from './column.ts';

/** A table of bytes with this many input columns is treated as MNIST-like images, whatever the column names are. */
const MNIST_PIXELS = 784;
/** The minimum image width. A few columns with names such as px1 and px2 could be anything. */
const MIN_SIDE = 8;
/** Matches `pixel17`, `px_17`, `pixel_0_17` and `1x17`. */
const PIXEL_NAME = /^(pixel|px|pix)[ _-]?\d+([ _x-]\d+)?$|^\d+x\d+$/i;
/** The brightest pixel of 8-bit images is at least this value. Binary images, whose white is 1, are the exception. */
const MIN_BRIGHTEST_PIXEL = 64;

/**
 * Returns the image width if the columns are the pixels of square images, or null for an ordinary table. All cells must
 * be bytes, and the columns must either have pixel names or number 784, as in MNIST.
 */
export function imageSide(columns: readonly Column[]): number | null {
  const side = Math.sqrt(columns.length);
  if (!Number.isInteger(side) || side < MIN_SIDE) return null;
  if (columns.length !== MNIST_PIXELS && !columns.every(({ name }) => PIXEL_NAME.test(name))) return null;
  let brightest = 0;
  for (const { texts, format } of columns) {
    if (format !== null || texts.length > 256) return null;
    for (const { text } of texts) {
      const value = byteOf(text);
      if (value === null) return null;
      brightest = Math.max(brightest, value);
    }
  }
  return brightest === 1 || brightest >= MIN_BRIGHTEST_PIXEL ? side : null;
}

/** Returns the concatenated images in `rows`. */
export function pixelsOf(columns: readonly Column[], rows: Uint32Array): Uint8Array {
  const pixels = new Uint8Array(rows.length * columns.length);
  for (const [at, column] of columns.entries()) {
    const byteIn = column.codes(({ text }) => byteOf(text)!);
    for (let row = 0; row < rows.length; row++) pixels[row * columns.length + at] = byteIn(rows[row]!);
  }
  return pixels;
}

/**
 * Returns the label column of an MNIST-like table without a header, which is the first column (as in most copies of
 * MNIST) or the last. Returns null for any other table.
 */
export function labelColumnOfImages(rows: readonly (readonly string[])[]): number | null {
  const width = rows[0]?.length ?? 0;
  if (width !== MNIST_PIXELS + 1 || !rows.every((row) => row.every((cell) => byteOf(cell.trim()) !== null)))
    return null;
  // A corner pixel is the same in every image, so the column that varies holds the labels.
  const differ = (at: number) => new Set(rows.map((row) => row[at])).size > 1;
  return differ(0) || !differ(width - 1) ? 0 : width - 1;
}

function byteOf(text: string): number | null {
  const value = parseCell(text, POINT);
  return Number.isInteger(value) && value >= 0 && value <= 255 ? value : null;
}
