/** A decoded picture, upright: a byte for each channel of a pixel, row after row. */
export interface Picture {
  readonly width: number;
  readonly height: number;
  /** 1 where it is grey, else red, green and blue. */
  readonly channels: 1 | 3;
  readonly pixels: Uint8Array;
}

/** The most pixels of a picture: beyond what phones take in their usual mode, and 200 MB once decoded. */
export const MAX_PIXELS = 2 ** 26;

/** Throws where a file says that its picture is larger than is decoded: what it says costs it nothing. */
export function requirePixels(width: number, height: number): void {
  if (width >= 1 && height >= 1 && width * height <= MAX_PIXELS) return;
  throw new Error(`says that it has ${width} x ${height} pixels, where ${MAX_PIXELS} in all are the most`);
}

/** Whether all its pixels are shades of grey, as where grey pictures were saved in color. */
export function isGrey({ channels, pixels }: Picture): boolean {
  if (channels === 1) return true;
  for (let at = 0; at < pixels.length; at += 3) {
    if (pixels[at] !== pixels[at + 1] || pixels[at] !== pixels[at + 2]) return false;
  }
  return true;
}

/** The picture with so many channels: grey is the brightness of a color (ITU-R BT.601), a color of grey has it three times. */
export function withChannels(picture: Picture, channels: 1 | 3): Picture {
  if (picture.channels === channels) return picture;
  const { pixels: from, width, height } = picture;
  const pixels = new Uint8Array(width * height * channels);
  for (let pixel = 0; pixel < width * height; pixel++) {
    if (channels === 3) pixels.fill(from[pixel]!, 3 * pixel, 3 * pixel + 3);
    else
      pixels[pixel] = Math.round(
        0.299 * from[3 * pixel]! + 0.587 * from[3 * pixel + 1]! + 0.114 * from[3 * pixel + 2]!,
      );
  }
  return { width, height, channels, pixels };
}
