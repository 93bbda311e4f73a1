import { imageFormat, SUPPORTED_FORMATS } from './image-formats.ts';
import type { RenderedImage, Rendering } from './raster.ts';

/** Decodes an image file. On failure, throws an `Error` whose message is meant to follow the file name ("is empty"). */
export type DecodeImage = (content: Uint8Array, rendering?: Rendering) => RenderedImage;

export async function imageDecoder(): Promise<DecodeImage> {
  const [decodeJpeg, decodeWebp, { decodePng }, { decodeBmp }] = await Promise.all([
    import('./decoders/jpeg.ts').then(({ jpegDecoder }) => jpegDecoder()),
    import('./decoders/webp.ts').then(({ webpDecoder }) => webpDecoder()),
    import('./decoders/png.ts'),
    import('./decoders/bmp.ts'),
  ]);
  return (content, rendering = {}) => {
    const format = imageFormat(content);
    if (format === 'PNG') return decodePng(content, rendering);
    if (format === 'JPEG') return decodeJpeg(content);
    if (format === 'WebP') return decodeWebp(content, rendering);
    if (format === 'BMP') return decodeBmp(content, rendering);
    if (content.length === 0) throw new Error('is empty');
    if (format === undefined) throw new Error(`is not a ${SUPPORTED_FORMATS} image`);
    throw new Error(
      `is ${format === 'AVIF' ? 'an' : 'a'} ${format} file, which must be converted to ${SUPPORTED_FORMATS}`,
    );
  };
}
