import type { Image } from './image.ts';

/**
 * The filter for one output row or column: the index of the first source row or column, and the weights from there on.
 */
interface Filter {
  readonly first: number;
  readonly weights: Float64Array;
}

/** Resizes an image with antialiased bilinear interpolation, as Pillow and torchvision do. */
export function resized(image: Image, width: number, height: number): Image {
  if (width === image.width && height === image.height) return image;
  const { channels } = image;
  const low = resizeVertically(image, height);
  const pixels = new Uint8Array(width * height * channels);
  const mixed = filters(image.width, width);
  for (let column = 0; column < width; column++) {
    const { first, weights } = mixed[column]!;
    for (let row = 0; row < height; row++) {
      for (let channel = 0; channel < channels; channel++) {
        let from = (row * image.width + first) * channels + channel;
        let sum = 0;
        for (let at = 0; at < weights.length; at++, from += channels) sum += weights[at]! * low[from]!;
        pixels[(row * width + column) * channels + channel] = Math.round(sum);
      }
    }
  }
  return { width, height, channels, pixels };
}

/**
 * Resizes an image vertically. This pass does most of the work, and comes first because it reads memory sequentially.
 */
function resizeVertically({ width, height: oldHeight, channels, pixels }: Image, height: number): Float32Array {
  const line = width * channels;
  const low = new Float32Array(line * height);
  const mixed = filters(oldHeight, height);
  for (let row = 0; row < height; row++) {
    const { first, weights } = mixed[row]!;
    for (let at = 0; at < weights.length; at++) {
      const weight = weights[at]!;
      const from = (first + at) * line;
      const to = row * line;
      for (let place = 0; place < line; place++) low[to + place]! += weight * pixels[from + place]!;
    }
  }
  return low;
}

function filters(oldSize: number, newSize: number): Filter[] {
  const scale = oldSize / newSize;
  const reach = Math.max(1, scale);
  return Array.from({ length: newSize }, (_, place) => {
    const center = (place + 0.5) * scale;
    const first = Math.max(0, Math.floor(center - reach + 0.5));
    const end = Math.min(oldSize, Math.floor(center + reach + 0.5));
    const weights = Float64Array.from({ length: end - first }, (_, at) =>
      Math.max(0, 1 - Math.abs(first + at + 0.5 - center) / reach),
    );
    const sum = weights.reduce((total, weight) => total + weight, 0);
    return { first, weights: weights.map((weight) => weight / sum) };
  });
}
