import { decode } from 'bmp-ts';
import { requirePixels } from '../image.ts';
import { type RenderedImage, type Rendering, render } from '../raster.ts';

/** The combined size of the file header and the smallest supported info header. */
const HEADER_BYTES = 54;
const MAX_PALETTE_COLORS = 256;

/** Decodes a BMP file. Throws an `Error` if the file is damaged or unsupported. */
export function decodeBmp(content: Uint8Array, rendering: Rendering): RenderedImage {
  const file = Buffer.from(content.buffer, content.byteOffset, content.length);
  if (file.length < HEADER_BYTES) throw new Error('is a truncated BMP file');
  if (file.readUInt32LE(14) < 40) throw new Error('is an OS/2 BMP file, which must be converted to PNG');
  const width = file.readInt32LE(18);
  const height = Math.abs(file.readInt32LE(22));
  requirePixels(width, height);
  if (file.readUInt32LE(46) > MAX_PALETTE_COLORS) throw new Error('is a BMP file with a damaged palette');
  const data = decodeRgba(file);
  // Most files have no alpha channel, and the library leaves its bytes at zero.
  if (!data.some((value, at) => at % 4 === 3 && value !== 0)) {
    for (let at = 3; at < data.length; at += 4) data[at] = 255;
  }
  return render({ width, height, data }, rendering);
}

function decodeRgba(file: Buffer): Uint8Array {
  try {
    return decode(file, { toRGBA: true }).data;
  } catch (error) {
    throw new Error(`is a damaged or unsupported BMP file (${(error as Error).message})`);
  }
}
