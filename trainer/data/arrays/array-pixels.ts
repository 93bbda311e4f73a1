import type { LabeledPixels } from '../images/pixel-dataset.ts';
import type { NpyArray, Numbers } from './npy-array.ts';

/** Row widths that are treated as flattened images: those of MNIST and CIFAR-10. */
const FLAT_IMAGE_SIZES = [784, 3072];
/** The brightest pixel of 8-bit images is at least this value. Binary images, whose white is 1, are the exception. */
const MIN_BRIGHTEST_PIXEL = 64;

/** How images are laid out in an array. */
export interface ImageLayout {
  /** [height, width], [height, width, 3], or [size] for flattened images. */
  readonly shape: readonly number[];
  /** Whether the channels come first, as in PyTorch. */
  readonly isPlanar: boolean;
}

/**
 * Returns the layout of an array of 8-bit images, or null for other data. The values must be integers from 0 to 255,
 * and the samples must have two or three dimensions or a known flattened size.
 */
export function imageLayout({ shape, values }: NpyArray): ImageLayout | null {
  const sides = shape.slice(1);
  if (sides.length < 2 && !FLAT_IMAGE_SIZES.includes(sides[0] ?? 0)) return null;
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
    if (value >= MIN_BRIGHTEST_PIXEL && values instanceof Uint8Array) return true;
    if (value > brightest) brightest = value;
  }
  return brightest === 1 || brightest >= MIN_BRIGHTEST_PIXEL;
}

/** Copies the images in `rows` into a channels-last byte array. */
export function pixelsOf(
  { file, shape, values }: NpyArray,
  { isPlanar }: ImageLayout,
  rows: Uint32Array,
  labels: Int32Array,
): LabeledPixels {
  const size = shape.slice(1).reduce((product, side) => product * side, 1);
  const pixels = new Uint8Array(rows.length * size);
  const plane = size / 3;
  const numbers = values as Numbers;
  for (let place = 0, to = 0; place < rows.length; place++, to += size) {
    const from = rows[place]! * size;
    if (!isPlanar) {
      pixels.set(numbers.subarray(from, from + size), to);
      continue;
    }
    for (let channel = 0; channel < 3; channel++) {
      for (let at = 0; at < plane; at++) pixels[to + 3 * at + channel] = numbers[from + channel * plane + at]!;
    }
  }
  return { file, pixels, labels };
}
