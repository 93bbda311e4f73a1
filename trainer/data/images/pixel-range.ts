import { divide } from '../../../src/kernels/elementwise.ts';
import { unreadable } from '../read-file.ts';

const WHITE = 255;
/**
 * If the brightest pixel of a data set is below this value, the images were saved on the wrong scale. LeNet-300-100
 * reaches 94.0% on MNIST in 1,500 steps, but only 90.7% if the pixels range up to 63, 85.4% up to 15, and 11.4% up to
 * 1.
 */
const MIN_BRIGHTEST_PIXEL = 64;

/** The pixel data of a whole split. */
export interface SplitPixels {
  /** The file name for error messages. */
  readonly file: string;
  readonly pixels: Iterable<Uint8Array>;
}

/**
 * Returns the pixel value of white: 255, or 1 for binary images.
 *
 * @throws DATA_CORRUPT if the pixels use another range, or if the training and test images use different ranges
 */
export function whiteLevel(train: SplitPixels, test: SplitPixels): number {
  const white = whiteOf(train);
  if (whiteOf(test) === white) return white;
  const problem = `the values use a different range than those in ${train.file}`;
  throw unreadable(test.file, 'pixels', problem, 'use training and test files from the same data set');
}

function whiteOf({ file, pixels }: SplitPixels): number {
  let brightest = 0;
  for (const some of pixels) {
    for (let at = 0; at < some.length; at++) {
      // This nearly always returns within the first image.
      if (some[at]! >= MIN_BRIGHTEST_PIXEL) return WHITE;
      if (some[at]! > brightest) brightest = some[at]!;
    }
  }
  if (brightest === 1) return 1;
  if (brightest === 0)
    throw unreadable(file, 'pixels', 'every pixel is 0', `save the images with values from 0 to ${WHITE}`);
  const hint = `multiply them by ${WHITE} / ${brightest} and round`;
  throw unreadable(file, 'pixels', `the values range from 0 to ${brightest} instead of 0 to ${WHITE}`, hint);
}

/** Copies `count` bytes from `bytes[from]` to `into[offset]`, scaling them from [0, 255] to [0, 1]. */
export function scaleBytes(bytes: Uint8Array, from: number, count: number, into: Float32Array, offset: number): void {
  const pixels = into.subarray(offset, offset + count);
  pixels.set(bytes.subarray(from, from + count));
  divide(pixels, WHITE);
}
