import { Standardizer } from '../../src/kernels/standardize.ts';
import type { Numbers } from '../data/arrays/npy-array.ts';
import type { Preparation } from '../data/preparation.ts';
import { elementCount } from '../models/layers/layer.ts';

export type ImageInput = Preparation['input'] & { readonly kind: 'images' };

/** Normalizes the image that starts at `pixels[from]` and writes it into a batch in channels-last order. */
export type PixelWriter = (pixels: Numbers, from: number, into: Float32Array, offset: number) => void;

/** Kept by level of white, because building one takes a good part of a small model's prediction. */
const standardizers = new WeakMap<ImageInput, Map<number, Standardizer>>();

/** @param isPlanar whether the source is channels-first, as in PyTorch */
export function pixelWriter(input: ImageInput, white: number, isPlanar = false): PixelWriter {
  const [, , channels] = input.shape;
  const size = elementCount(input.shape);
  const standardizer = standardizerOf(input, white);
  return (pixels, from, into, offset) => {
    const image = pixels.length === size ? pixels : pixels.subarray(from, from + size);
    standardizer.write(isPlanar ? interleaved(image, channels) : image, into, offset);
  };
}

function standardizerOf(input: ImageInput, white: number): Standardizer {
  return standardizers.getOrInsert(input, new Map()).getOrInsertComputed(white, () => {
    const inLevels = (statistics: readonly number[]) => statistics.map((statistic) => statistic * white);
    return new Standardizer(elementCount(input.shape), inLevels(input.mean), inLevels(input.deviation));
  });
}

function interleaved(planes: Numbers, channels: number): Numbers {
  const pixels = new Float64Array(planes.length);
  for (let channel = 0, source = 0; channel < channels; channel++) {
    for (let at = channel; at < pixels.length; at += channels) pixels[at] = planes[source++]!;
  }
  return pixels;
}

/** Returns the pixel value of white: 1 if the brightest pixel is in (0, 1], and 255 otherwise. */
export function whiteLevel(brightest: number): number {
  return brightest > 0 && brightest <= 1 ? 1 : 255;
}
