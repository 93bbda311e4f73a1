import { join } from 'node:path';
import type { Disk } from '../../../src/system/disk.ts';
import type { DecodeImage } from './decode.ts';
import type { ImageFile } from './image-order.ts';
import { isInvisibleOn, type RenderedImage, type Rendering, WHITE } from './raster.ts';
import type { SkippedFiles } from './skipped-files.ts';

/** The maximum size of an image file. It fits a lossless photo of `MAX_PIXELS` pixels. */
export const MAX_FILE_BYTES = 2 ** 28;

/** The components that are needed to read and decode images, and to record the unreadable ones. */
export interface ImageReader {
  readonly disk: Disk;
  readonly decode: DecodeImage;
  /** Receives the images that are rendered poorly. */
  readonly skipped: SkippedFiles;
  /** @param problem the image's path, and what is wrong with it */
  onUnreadable?(file: ImageFile, problem: string): void;
  readonly rendering?: Rendering;
}

/** Reads and decodes an image. If that fails, reports the file and returns null. */
export function openImage(file: ImageFile, reader: ImageReader): RenderedImage | null {
  const { disk, decode, skipped, rendering = {} } = reader;
  const path = file.content === undefined ? join(file.folder, file.name) : `${file.folder}, ${file.name}`;
  try {
    const content = file.content ?? disk.readNow(path, MAX_FILE_BYTES);
    if (content === null) throw new Error('no longer exists');
    const image = decode(content, rendering);
    const problem = renderingProblem(image, rendering);
    if (problem !== null) skipped.warn(problem, path);
    return image;
  } catch (error) {
    reader.onUnreadable?.(file, `${path} ${error instanceof Error ? error.message : error}`);
    return null;
  }
}

function renderingProblem(image: RenderedImage, { bitDepth = 16, background = WHITE }: Rendering): string | null {
  if ((image.peak ?? 0) >= 2 ** bitDepth) return `images with values above ${2 ** bitDepth - 1} are clipped to white`;
  if (!isInvisibleOn(background, image)) return null;
  return `transparent images look blank on gray level ${background}, so save them with a background`;
}
