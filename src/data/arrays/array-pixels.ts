import type { LabeledPixels } from '../pixel-dataset.ts';
import type { NpyArray } from './npy-array.ts';

/** Widths of flat rows that are pictures: MNIST's, and CIFAR-10's in color. */
const FLAT_PICTURES = [784, 3072];
/** No pictures that were saved as bytes are darker; 1 is white where they were saved as 0 and 1. */
const DARKEST_WHITE = 64;

/** How the bytes of an array make pictures. */
export interface PictureLayout {
  /** [height, width], [height, width, 3], or [numbers] where nothing tells the sides. */
  readonly shape: readonly number[];
  /** Whether one color stands behind the other, as PyTorch has them. */
  readonly isPlanar: boolean;
}

/** Null where an array holds no pictures in bytes: these are whole numbers from 0 to 255, and have sides, or MNIST's width. */
export function pictureLayout({ shape, values }: NpyArray): PictureLayout | null {
  const sides = shape.slice(1);
  if (sides.length < 2 && !FLAT_PICTURES.includes(sides[0] ?? 0)) return null;
  if (!areBytes(values as ArrayLike<number>)) return null;
  if (sides.length < 3) return { shape: sides, isPlanar: false };
  const [first, , last] = sides as [number, number, number];
  if (sides.length > 3) return null;
  if (last === 1) return { shape: sides.slice(0, 2), isPlanar: false };
  if (last === 3) return { shape: sides, isPlanar: false };
  if (first === 1) return { shape: sides.slice(1), isPlanar: false };
  return first === 3 ? { shape: [...sides.slice(1), 3], isPlanar: true } : null;
}

function areBytes(values: ArrayLike<number>): boolean {
  let brightest = 0;
  for (let at = 0; at < values.length; at++) {
    const value = values[at]!;
    if (!Number.isInteger(value) || value < 0 || value > 255) return false;
    if (value > brightest) brightest = value;
  }
  return brightest === 1 || brightest >= DARKEST_WHITE;
}

/** The pictures of some samples. */
export function pixelsOf(
  { file, shape, values }: NpyArray,
  { isPlanar }: PictureLayout,
  rows: Uint32Array,
  labels: Int32Array,
): LabeledPixels {
  const size = shape.slice(1).reduce((product, side) => product * side, 1);
  const pixels = new Uint8Array(rows.length * size);
  const plane = size / 3;
  for (const [place, row] of rows.entries()) {
    const [to, from] = [place * size, row * size];
    for (let at = 0; at < size; at++) {
      const source = isPlanar ? (at % 3) * plane + Math.floor(at / 3) : at;
      pixels[to + at] = (values as ArrayLike<number>)[from + source]!;
    }
  }
  return { file, pixels, labels };
}
