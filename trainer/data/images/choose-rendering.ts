import { countProgress } from '../../../src/support/progress.ts';
import type { Reference } from '../reference.ts';
import type { ImageListing } from './image-folder.ts';
import { imageFormat } from './image-formats.ts';
import type { ImageFile } from './image-order.ts';
import { type ImageReader, openImage } from './open-image.ts';
import { isInvisibleOn, type RenderedImage, type Rendering, WHITE } from './raster.ts';
import { SkippedFiles } from './skipped-files.ts';

/** The bit depths of masks, cameras and scanners whose values are commonly stored unscaled in 16-bit files. */
const BIT_DEPTHS = [1, 8, 10, 12, 14];
/** The candidate background colors, in order of preference. */
const BACKGROUNDS = new Map([
  [WHITE, 'white'],
  [0, 'black'],
  [128, 'gray'],
]);

/** The number of images examined first. More are examined only if one of them is 16-bit or has transparency. */
const FIRST_SAMPLE = 16;
const FULL_SAMPLE = 256;
/** The maximum total pixels examined, which limits the time spent on large images. */
const MAX_SAMPLED_PIXELS = 2 ** 26;
/** A prime larger than `MAX_FILES`, so that its multiples visit every index in a scattered order. */
const STRIDE = 4_000_037;

/** The statistics that are kept for each examined image. */
type ImageStatistics = Pick<RenderedImage, 'peak' | 'foreground'>;

/** Picks the images from which the rendering is detected. They depend neither on the seed nor on the sample counts. */
export function renderingSample({ train, test }: ImageListing): ImageFile[] {
  const files = [...train, ...(test ?? [])];
  return Array.from(
    { length: Math.min(files.length, FULL_SAMPLE) },
    (_, step) => files[(step * STRIDE) % files.length]!,
  );
}

export function detectRendering(sample: readonly ImageFile[], reader: Pick<ImageReader, 'disk' | 'decode'>): Rendering {
  const decode: ImageReader['decode'] = (content) => {
    if (imageFormat(content) === 'JPEG') throw new Error('has neither transparency nor 16-bit samples');
    return reader.decode(content);
  };
  const silent = { disk: reader.disk, decode, skipped: new SkippedFiles() };
  const statistics: ImageStatistics[] = [];
  let pixels = 0;
  using progress = countProgress('inspecting the images', 'image');
  for (const [step, file] of sample.entries()) {
    if (step >= FIRST_SAMPLE && (statistics.length === 0 || pixels > MAX_SAMPLED_PIXELS)) break;
    const image = openImage(file, silent);
    progress.advance();
    if (image === null) continue;
    const { width, height, peak, foreground } = image;
    pixels += width * height;
    if (peak !== undefined || foreground !== undefined) statistics.push({ peak, foreground });
  }
  return chooseRendering(statistics);
}

/** Returns the rendering settings of a reference. */
export function renderingOf({ preparation }: Reference): Rendering {
  if (preparation.input.kind !== 'images') return {};
  const { bitDepth, background } = preparation.input;
  return { ...(bitDepth !== undefined && { bitDepth }), ...(background !== undefined && { background }) };
}

/**
 * Chooses the smallest bit depth that holds all 16-bit values, and the background on which the most images are visible.
 */
function chooseRendering(images: readonly ImageStatistics[]): Rendering {
  const peak = Math.max(0, ...images.map((image) => image.peak ?? 0));
  const bitDepth = peak === 0 ? undefined : BIT_DEPTHS.find((bits) => peak < 2 ** bits);
  const rescaled = images.map((image) => withBitDepth(image, bitDepth ?? 16));
  const invisibleOn = (level: number) => rescaled.filter((image) => isInvisibleOn(level, image)).length;
  const background = [...BACKGROUNDS.keys()].sort((a, b) => invisibleOn(a) - invisibleOn(b))[0]!;
  return { ...(bitDepth !== undefined && { bitDepth }), ...(background !== WHITE && { background }) };
}

/** Converts the statistics of an image that was rendered at 16 bits to the given bit depth. */
function withBitDepth(image: ImageStatistics, bitDepth: number): ImageStatistics {
  const { peak, foreground } = image;
  if (peak === undefined || foreground === undefined) return image;
  const gain = (2 ** 16 - 1) / (2 ** bitDepth - 1);
  return { peak, foreground: { min: foreground.min * gain, max: foreground.max * gain } };
}

/** Returns a note for each setting that differs from the default. */
export function describeRendering({ bitDepth, background }: Rendering): string[] {
  const notes: string[] = [];
  if (bitDepth !== undefined) {
    notes.push(`16-bit images hold ${bitDepth}-bit values, so ${2 ** bitDepth - 1} is read as white`);
  }
  if (background !== undefined) {
    const color = BACKGROUNDS.get(background);
    notes.push(`transparent pixels are read as ${color}, because images would be blank on a white background`);
  }
  return notes;
}
