import { addRows, empty } from '../../../src/kernels/matrices.ts';
import { withWorkspace } from '../../../src/kernels/workspace.ts';
import type { Image } from './image.ts';

/** The spacing of float32 values below 256. Each row adds at most half of it to the error of either kind of sum. */
const FLOAT_SPACING = 2 ** -16;
/** The samples that are converted to floats at once, which stay in the cache. */
const BLOCK_ROWS = 16;
const BLOCK_COLUMNS = 4096;

/**
 * The filter for one output row or column: the index of the first source row or column, and the weights from there on.
 */
interface Filter {
  readonly first: number;
  readonly weights: readonly number[];
}

/**
 * Resizes an image with antialiased bilinear interpolation, as Pillow and torchvision do. The digests of stored runs
 * depend on every byte, so a sample whose estimate might round the other way is computed by `exactSample`.
 */
export function resized(image: Image, width: number, height: number): Image {
  if (width === image.width && height === image.height) return image;
  const { channels } = image;
  const pixels = new Uint8Array(width * height * channels);
  const horizontals = filters(image.width, width);
  const mixed = new Float32Array(image.width * channels);
  const estimates = new Float64Array(channels);
  let to = 0;
  for (const vertical of filters(image.height, height)) {
    for (let left = 0; left < mixed.length; left += BLOCK_COLUMNS) {
      withWorkspace(() => mixed.set(mixedRows(image, vertical, left), left));
    }
    const maxError = (vertical.weights.length + 4) * FLOAT_SPACING;
    for (const horizontal of horizontals) {
      (channels === 1 ? mixGray : mixColors)(mixed, horizontal, estimates);
      for (let channel = 0; channel < channels; channel++) {
        const least = (estimates[channel]! + 0.5 - maxError) | 0;
        const most = (estimates[channel]! + 0.5 + maxError) | 0;
        pixels[to++] = least === most ? least : exactSample(image, vertical, horizontal, channel);
      }
    }
  }
  return { width, height, channels, pixels };
}

/** Estimates a strip of a weighted sum of rows with vector instructions. This is most of the work. */
function mixedRows({ width, channels, pixels }: Image, { first, weights }: Filter, left: number): Float32Array {
  const line = width * channels;
  const columns = Math.min(BLOCK_COLUMNS, line - left);
  const [sum, block, routes] = [empty(1, columns), empty(BLOCK_ROWS, columns), empty(BLOCK_ROWS, 2)];
  sum.values.fill(0);
  routes.values.fill(0);
  for (let top = 0; top < weights.length; top += BLOCK_ROWS) {
    const rows = Math.min(BLOCK_ROWS, weights.length - top);
    for (let row = 0; row < rows; row++) {
      const start = (first + top + row) * line + left;
      block.values.set(pixels.subarray(start, start + columns), row * columns);
      routes.values[2 * row + 1] = weights[top + row]!;
    }
    addRows(sum, { ...block, rows }, routes);
  }
  return sum.values;
}

function mixGray(row: Float32Array, { first, weights }: Filter, into: Float64Array): void {
  let gray = 0;
  for (let at = 0; at < weights.length; at++) gray += weights[at]! * row[first + at]!;
  into[0] = gray;
}

/** Three sums at once take little longer than one. */
function mixColors(row: Float32Array, { first, weights }: Filter, into: Float64Array): void {
  let red = 0;
  let green = 0;
  let blue = 0;
  for (let at = 0, from = 3 * first; at < weights.length; at++, from += 3) {
    const weight = weights[at]!;
    red += weight * row[from]!;
    green += weight * row[from + 1]!;
    blue += weight * row[from + 2]!;
  }
  into[0] = red;
  into[1] = green;
  into[2] = blue;
}

/** Defines one sample of the result. Rows are mixed first, and their partial sums are rounded to float32. */
function exactSample(
  { width, channels, pixels }: Image,
  vertical: Filter,
  horizontal: Filter,
  channel: number,
): number {
  let sum = 0;
  for (let column = 0; column < horizontal.weights.length; column++) {
    let from = (vertical.first * width + horizontal.first + column) * channels + channel;
    let mixed = 0;
    for (let row = 0; row < vertical.weights.length; row++, from += width * channels) {
      mixed = Math.fround(mixed + vertical.weights[row]! * pixels[from]!);
    }
    sum += horizontal.weights[column]! * mixed;
  }
  return Math.round(sum);
}

function filters(oldSize: number, newSize: number): Filter[] {
  const scale = oldSize / newSize;
  const reach = Math.max(1, scale);
  return Array.from({ length: newSize }, (_, place) => {
    const center = (place + 0.5) * scale;
    const first = Math.max(0, Math.floor(center - reach + 0.5));
    const end = Math.min(oldSize, Math.floor(center + reach + 0.5));
    const weights: number[] = [];
    for (let at = first; at < end; at++) weights.push(Math.max(0, 1 - Math.abs(at + 0.5 - center) / reach));
    const sum = weights.reduce((total, weight) => total + weight, 0);
    for (let at = 0; at < weights.length; at++) weights[at]! /= sum;
    return { first, weights };
  });
}
