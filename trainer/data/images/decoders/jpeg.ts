import jpegJs from 'jpeg-js';
import { type Image, requirePixels } from '../image.ts';
import { DAMAGED_JPEG, type NormalizedJpeg, normalizeJpeg } from './jpeg-segments.ts';
import { type JpegTurbo, loadJpegTurbo } from './jpeg-turbo.ts';
import { orientationOf, upright } from './orientation.ts';

/** jpeg-js needs about 27 bytes for each CMYK pixel, so this allows 2^25 pixels. */
const MAX_FALLBACK_MEGABYTES = 1024;
/** Huffman coding spends at least one bit on each block of 8 x 8 pixels. */
const MAX_PIXELS_PER_BYTE = 512;

/** The number of filler bytes used to detect truncation. It must exceed the decoder's read-ahead. */
const FILLER_BYTES = 64;

/** Returns a JPEG decoder. The WebAssembly module is compiled only once. */
export async function jpegDecoder(): Promise<(content: Uint8Array) => Image> {
  const turbo = await loadJpegTurbo();
  return (content) => decodeJpeg(turbo, content);
}

/** Throws an `Error` if the file is damaged or unsupported. */
function decodeJpeg(turbo: JpegTurbo, content: Uint8Array): Image {
  const jpeg = normalizeJpeg(content);
  requirePixels(jpeg.width, jpeg.height);
  const isSupported = jpeg.components !== 4 && turbo.supports(jpeg.content);
  return upright(isSupported ? decodeWithTurbo(turbo, jpeg) : decodeWithFallback(jpeg), orientationOf(jpeg.exif));
}

function decodeWithTurbo(turbo: JpegTurbo, jpeg: NormalizedJpeg): Image {
  const pixels = turbo.decode(jpeg.content) ?? recover(turbo, jpeg);
  if (pixels === null) throw new Error(DAMAGED_JPEG);
  return { width: jpeg.width, height: jpeg.height, channels: jpeg.components === 1 ? 1 : 3, pixels };
}

/** Decodes a file that caused warnings. Like Pillow, it accepts errors in the compressed data, but not truncation. */
function recover(turbo: JpegTurbo, jpeg: NormalizedJpeg): Uint8Array | null {
  const { content, isTerminated } = jpeg;
  const pixels = hasPlausibleLength(jpeg) ? turbo.decodeDespiteWarnings(content) : null;
  if (pixels === null || isTerminated) return pixels;
  // The data is complete if appending bytes does not change the image.
  const extended = Buffer.concat([content.subarray(0, -2), Buffer.alloc(FILLER_BYTES, 0xa5), content.subarray(-2)]);
  const other = turbo.decodeDespiteWarnings(extended);
  return other !== null && Buffer.compare(pixels, other) === 0 ? pixels : null;
}

/** Decodes with jpeg-js. This build of libjpeg-turbo rejects CMYK, YCCK and unusual chroma subsampling. */
function decodeWithFallback(jpeg: NormalizedJpeg): Image {
  if (!hasPlausibleLength(jpeg)) throw new Error(DAMAGED_JPEG);
  try {
    const { width, height, data } = jpegJs.decode(jpeg.content, {
      useTArray: true,
      formatAsRGBA: false,
      tolerantDecoding: jpeg.isTerminated,
      maxMemoryUsageInMB: MAX_FALLBACK_MEGABYTES,
    });
    return { width, height, channels: 3, pixels: data };
  } catch (error) {
    if (!String(error).includes('maxMemoryUsageInMB')) throw new Error(DAMAGED_JPEG);
    throw new Error(`needs more than ${MAX_FALLBACK_MEGABYTES} MiB to decode, and must be converted to an RGB JPEG`);
  }
}

function hasPlausibleLength({ content, width, height }: NormalizedJpeg): boolean {
  return width * height <= content.length * MAX_PIXELS_PER_BYTE;
}
