import type { Preparation } from '../data/preparation.ts';

export type PicturesInput = Preparation['input'] & { readonly kind: 'pictures' };

/** Writes the pixels of a picture, `from` on, as the network takes them: channels of a pixel side by side. */
export type PixelWriter = (pixels: ArrayLike<number>, from: number, into: Float32Array, offset: number) => void;

/** @param isPlanar whether one color stands behind the other, as PyTorch has them */
export function pixelWriter(input: PicturesInput, white: number, isPlanar = false): PixelWriter {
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

/** What stands for white: 255, or 1 where no pixel is brighter. */
export function whiteIn(pictures: Iterable<ArrayLike<number>>): number {
  let brightest = 0;
  for (const pixels of pictures) {
    for (let at = 0; at < pixels.length; at++) {
      if (pixels[at]! > 1) return 255;
      brightest = Math.max(brightest, pixels[at]!);
    }
  }
  return brightest === 0 ? 255 : 1;
}
