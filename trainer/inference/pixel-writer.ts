import type { Preparation } from '../data/preparation.ts';

export type ImageInput = Preparation['input'] & { readonly kind: 'images' };

/** Normalizes the image that starts at `pixels[from]` and writes it into a batch in channels-last order. */
export type PixelWriter = (pixels: ArrayLike<number>, from: number, into: Float32Array, offset: number) => void;

/** @param isPlanar whether the source is channels-first, as in PyTorch */
export function pixelWriter(input: ImageInput, white: number, isPlanar = false): PixelWriter {
  const { mean, deviation } = input;
  const [height, width, channels] = input.shape;
  const plane = height * width;
  return (pixels, from, into, offset) => {
    for (let at = 0; at < plane * channels; at++) {
      const channel = at % channels;
      const source = isPlanar ? channel * plane + Math.floor(at / channels) : at;
      into[offset + at] = (pixels[from + source]! / white - mean[channel]!) / deviation[channel]!;
    }
  };
}

/** Returns the pixel value of white: 1 if the brightest pixel is in (0, 1], and 255 otherwise. */
export function whiteLevel(images: Iterable<ArrayLike<number>>): number {
  let brightest = 0;
  for (const pixels of images) {
    for (let at = 0; at < pixels.length; at++) {
      if (pixels[at]! > 1) return 255;
      brightest = Math.max(brightest, pixels[at]!);
    }
  }
  return brightest === 0 ? 255 : 1;
}
