import { join } from 'node:path';
import type { Disk } from '../../support/disk.ts';
import type { DecodePicture } from './decode.ts';
import type { PictureFile } from './image-order.ts';
import { isInvisibleOn, type RenderedImage, type Rendering, WHITE } from './raster.ts';
import type { LeftOut } from './skipped-files.ts';

/** The most bytes of a file: a photo of the most pixels that are decoded, saved without loss. */
const MAX_FILE_BYTES = 2 ** 28;

/** What opens pictures, and notes those that are broken. */
export interface PictureReader {
  readonly disk: Disk;
  readonly decode: DecodePicture;
  readonly leftOut: LeftOut;
  readonly rendering?: Rendering;
}

/** Null where the file is no sound picture. */
export function openPicture(file: PictureFile, reader: PictureReader): RenderedImage | null {
  const { disk, decode, leftOut, rendering = {} } = reader;
  const path = file.content === undefined ? join(file.folder, file.name) : `${file.folder}, ${file.name}`;
  try {
    const content = file.content ?? disk.readNow(path, MAX_FILE_BYTES);
    if (content === null) throw new Error('has gone');
    const image = decode(content, rendering);
    const problem = renderingProblem(image, rendering);
    if (problem !== null) leftOut.warn(problem, path);
    return image;
  } catch (error) {
    leftOut.add('broken pictures', `${path} ${error instanceof Error ? error.message : error}`);
    return null;
  }
}

function renderingProblem(image: RenderedImage, { bitDepth = 16, background = WHITE }: Rendering): string | null {
  if ((image.peak ?? 0) >= 2 ** bitDepth) return `images with values above ${2 ** bitDepth - 1} are clipped to white`;
  if (!isInvisibleOn(background, image)) return null;
  return `images are blank once transparent pixels get the gray level ${background}: save them with a background`;
}
