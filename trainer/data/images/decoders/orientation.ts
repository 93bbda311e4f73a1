import type { Image } from '../image.ts';

/** The ID of the "Orientation" tag (EXIF 2.32). */
const ORIENTATION = 0x0112;
const UPRIGHT = 1;
/** A transposition reads this many rows at once, so that they stay in the cache. */
const STRIP_COLUMNS = 64;

/** Returns the EXIF orientation, from 1 (upright) to 8. Returns 1 if the block has no valid orientation. */
export function orientationOf(exif: Uint8Array): number {
  const view = new DataView(exif.buffer, exif.byteOffset, exif.byteLength);
  if (view.byteLength < 8) return UPRIGHT;
  const isLittleEndian = view.getUint16(0) === 0x4949;
  const directory = view.getUint32(4, isLittleEndian);
  if (directory + 2 > view.byteLength) return UPRIGHT;
  const count = view.getUint16(directory, isLittleEndian);
  for (let entry = 0; entry < count; entry++) {
    const at = directory + 2 + 12 * entry;
    if (at + 12 > view.byteLength) return UPRIGHT;
    if (view.getUint16(at, isLittleEndian) !== ORIENTATION) continue;
    const value = view.getUint16(at + 8, isLittleEndian);
    return value >= 1 && value <= 8 ? value : UPRIGHT;
  }
  return UPRIGHT;
}

/** Rotates and mirrors an image according to its EXIF orientation. */
export function upright<T extends Image>(image: T, orientation: number): T {
  if (orientation === UPRIGHT) return image;
  const { width, height, channels, pixels: from } = image;
  // Orientations 5 to 8 transpose the image. Each group of four covers every combination of horizontal and vertical
  // flips.
  const isTransposed = orientation >= 5;
  const isMirrored = [2, 3, 7, 8].includes(orientation);
  const isFlipped = [3, 4, 6, 7].includes(orientation);
  const [newWidth, newHeight] = isTransposed ? [height, width] : [width, height];
  const pixels = new Uint8Array(from.length);
  const xStep = (isMirrored ? -1 : 1) * channels;
  const yStep = (isFlipped ? -1 : 1) * width * channels;
  const [columnStep, rowStep] = isTransposed ? [yStep, xStep] : [xStep, yStep];
  const origin = ((isFlipped ? height - 1 : 0) * width + (isMirrored ? width - 1 : 0)) * channels;
  for (let left = 0; left < newWidth; left += STRIP_COLUMNS) {
    const columns = Math.min(STRIP_COLUMNS, newWidth - left);
    for (let row = 0; row < newHeight; row++) {
      let source = origin + row * rowStep + left * columnStep;
      let to = (row * newWidth + left) * channels;
      for (let column = 0; column < columns; column++, source += columnStep, to += channels) {
        pixels[to] = from[source]!;
        if (channels === 1) continue;
        pixels[to + 1] = from[source + 1]!;
        pixels[to + 2] = from[source + 2]!;
      }
    }
  }
  return { ...image, width: newWidth, height: newHeight, pixels };
}
