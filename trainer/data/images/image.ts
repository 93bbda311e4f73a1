/** A decoded, upright image with 8 bits per channel, in row-major, channels-last order. */
export interface Image {
  readonly width: number;
  readonly height: number;
  /** 1 for grayscale, or 3 for RGB. */
  readonly channels: 1 | 3;
  readonly pixels: Uint8Array;
}

export type ImageSize = Pick<Image, 'width' | 'height'>;

/** The maximum number of pixels in an image. It exceeds the default resolution of phones, and takes 200 MB as RGB. */
export const MAX_PIXELS = 2 ** 26;

/**
 * Throws if an image header declares an empty or oversized image. Call it before decoding, because a tiny file can
 * declare any size.
 */
export function requirePixels(width: number, height: number): void {
  if (width >= 1 && height >= 1 && width * height <= MAX_PIXELS) return;
  throw new Error(`has ${width} x ${height} pixels, but an image must have 1 to ${MAX_PIXELS} pixels`);
}

/** Whether every pixel is gray, as in a grayscale image that was saved as RGB. */
export function isGrayscale({ channels, pixels }: Image): boolean {
  if (channels === 1) return true;
  for (let at = 0; at < pixels.length; at += 3) {
    if (pixels[at] !== pixels[at + 1] || pixels[at] !== pixels[at + 2]) return false;
  }
  return true;
}

/** Converts an image to grayscale (ITU-R BT.601 luma) or to RGB. */
export function withChannels(image: Image, channels: 1 | 3): Image {
  if (image.channels === channels) return image;
  const { pixels: from, width, height } = image;
  const pixels = new Uint8Array(width * height * channels);
  if (channels === 3) {
    for (let pixel = 0, to = 0; pixel < from.length; pixel++, to += 3) {
      pixels[to] = pixels[to + 1] = pixels[to + 2] = from[pixel]!;
    }
  } else {
    for (let pixel = 0, at = 0; pixel < pixels.length; pixel++, at += 3) {
      pixels[pixel] = Math.round(0.299 * from[at]! + 0.587 * from[at + 1]! + 0.114 * from[at + 2]!);
    }
  }
  return { width, height, channels, pixels };
}
