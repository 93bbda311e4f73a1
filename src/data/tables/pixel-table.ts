import { readCell } from './cells.ts';
import type { Column } from './column.ts';

/** Of MNIST: a table as wide as that, and of bytes alone, is one of pictures whatever its columns are called. */
const MNIST_PIXELS = 784;
/** The least side: a handful of columns that are called p1, p2 and so on may be anything. */
const MIN_SIDE = 8;
/** `pixel17`, `px_17`, `pixel_0_17`, `1x17`. */
const PIXEL_NAME = /^(pixel|px|pix)[ _-]?\d+([ _x-]\d+)?$|^\d+x\d+$/i;
/** No pictures that were saved as bytes are darker; 1 is white where they were saved as 0 and 1. */
const DARKEST_WHITE = 64;

const POINT = { kind: 'number', decimal: '.' } as const;

/**
 * The side of the square pictures whose pixels a table's columns are; null where it is an ordinary table. All cells must be bytes,
 * and the names those of pixels, or the columns as many as MNIST's pictures have pixels.
 */
export function pictureSide(columns: readonly Column[]): number | null {
  const side = Math.sqrt(columns.length);
  if (!Number.isInteger(side) || side < MIN_SIDE) return null;
  if (columns.length !== MNIST_PIXELS && !columns.every(({ name }) => PIXEL_NAME.test(name))) return null;
  let brightest = 0;
  for (const { texts, reading } of columns) {
    if (reading !== null || texts.length > 256) return null;
    for (const { text } of texts) {
      const value = byteOf(text);
      if (value === null) return null;
      brightest = Math.max(brightest, value);
    }
  }
  return brightest === 1 || brightest >= DARKEST_WHITE ? side : null;
}

/** The pixels of some rows, one picture after the other. */
export function pixelsOf(columns: readonly Column[], rows: Uint32Array): Uint8Array {
  const pixels = new Uint8Array(rows.length * columns.length);
  for (const [at, column] of columns.entries()) {
    const byteIn = column.codes(({ text }) => byteOf(text)!);
    for (let row = 0; row < rows.length; row++) pixels[row * columns.length + at] = byteIn(rows[row]!);
  }
  return pixels;
}

/**
 * Where the labels of pictures stand in a table without a header: first, as in most copies of MNIST, or last. Null where it is no
 * such table.
 */
export function labelOfPictures(rows: readonly (readonly string[])[]): number | null {
  const width = rows[0]?.length ?? 0;
  if (width !== MNIST_PIXELS + 1 || !rows.every((row) => row.every((cell) => byteOf(cell.trim()) !== null)))
    return null;
  // Corners of pictures are all alike.
  const differ = (at: number) => new Set(rows.map((row) => row[at])).size > 1;
  return differ(0) || !differ(width - 1) ? 0 : width - 1;
}

function byteOf(text: string): number | null {
  const value = readCell(text, POINT);
  return Number.isInteger(value) && value >= 0 && value <= 255 ? value : null;
}
