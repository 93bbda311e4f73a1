import { MurmurError } from '../../../src/support/errors.ts';
import {
  type DataFields,
  type DataSource,
  type HoldoutOptions,
  privateDataOptions,
  type SourceContext,
  usedSamples,
} from '../data-source.ts';
import { classificationFields, type Dataset } from '../dataset.ts';
import { withDigest } from '../dataset-digest.ts';
import type { Reference } from '../reference.ts';
import { holdoutSplit } from '../sampling/holdout.ts';
import { describeRendering, detectRendering, renderingOf, renderingSample } from './choose-rendering.ts';
import { imageDecoder } from './decode.ts';
import { type Image, isGrayscale } from './image.ts';
import { hasImages, type ImageListing } from './image-folder.ts';
import { SUPPORTED_FORMATS } from './image-formats.ts';
import type { ImageFile } from './image-order.ts';
import { type ImageShape, ImageSplit } from './image-split.ts';
import { imagePreparation, normalizationTables } from './normalization.ts';
import { type ImageReader, openImage } from './open-image.ts';
import { whiteLevel } from './pixel-range.ts';

/** The number of evenly spaced images per split that are inspected to choose the input size and channels. */
const INSPECTED_IMAGES = 16;
/** If all images have the same size, they keep it, provided that neither side is longer than this. */
const MAX_NATIVE_SIDE = 128;
/**
 * Otherwise images are resized to squares of this size, which is enough to recognize objects and can be trained on a
 * CPU.
 */
const DEFAULT_SIDE = 64;

/**
 * The data source for images, either in one folder per class (like torchvision's `ImageFolder`) or listed in a table.
 */
export const images: DataSource = {
  model: 'resnet-20',
  name: 'images',
  task: 'classification',
  files: {
    description: 'images in one folder per class',
    partOf: () => null,
    needed: {},
    accepts: hasImages,
    hint: 'give the path of a folder that has one subfolder of PNG, JPEG, WebP or BMP files per class',
  },
  options: ['target', 'size', 'augment', ...privateDataOptions],
  open: openImages,
};

async function openImages(fields: DataFields, context: SourceContext): Promise<Dataset> {
  const { disk, place: folder, reference } = context;
  const { listImages } = await import('./list-images.ts');
  const listed = await listImages(context, fields.target);
  const { classes, skipped } = listed;
  const { train, test } = withTest(listed, context);
  const used = {
    train: train.slice(0, usedSamples('train', fields.train, train.length, folder)),
    test: test.slice(0, usedSamples('test', fields.test, test.length, folder)),
  };
  const sample = renderingSample(listed);
  await listed.load?.([...used.train, ...used.test, ...sample]);
  const decode = await imageDecoder();
  const rendering = reference === null ? detectRendering(sample, { disk, decode }) : renderingOf(reference);
  skipped.notes.push(...describeRendering(rendering));
  const reader: ImageReader = { disk, decode, skipped: skipped, rendering };
  const inspected = { train: inspect(used.train, reader, folder), test: inspect(used.test, reader, folder) };
  const form = chooseShape(inspected.train, inspected.test, fields.size, savedShape(reference));
  const { height, width, channels } = form;
  const sampleShape = channels === 1 ? [height, width] : [height, width, channels];
  const preparation = imagePreparation(sampleShape, classes);
  return withDigest({
    name: images.name,
    sampleShape,
    ...classificationFields(classes.length),
    preparation: { ...preparation, input: { ...preparation.input, ...rendering } },
    notes: skipped.notes,
    isHeldOut: listed.test === null && context.holdsOut,
    train: new ImageSplit(used.train, reader, form, inspected.train.opened),
    test: new ImageSplit(used.test, reader, form, inspected.test.opened),
  });
}

/** Returns the training and test images. If there is no test split, part of the training images is held out. */
function withTest(
  { train, test }: ImageListing,
  holdout: HoldoutOptions,
): Record<'train' | 'test', readonly ImageFile[]> {
  if (test !== null) return { train, test };
  const indices = holdoutSplit(train.length, holdout, { train: null, test: null });
  const of = (places: Uint32Array) => Array.from(places, (place) => train[place]!);
  return { train: of(indices.train), test: of(indices.test) };
}

interface Inspected {
  readonly file: string;
  readonly readable: readonly Image[];
  /** The inspected images by index. Null marks an unreadable image. */
  readonly opened: ReadonlyMap<number, Image | null>;
}

/** Decodes a few evenly spaced images. Throws DATA_CORRUPT if none can be decoded. */
function inspect(files: readonly ImageFile[], reader: ImageReader, folder: string): Inspected {
  if (files.length === 0)
    throw corrupt(folder, 'there are too few images for a training and a test split', 'add more images');
  const places = Array.from({ length: INSPECTED_IMAGES }, (_, at) =>
    Math.floor((at * files.length) / INSPECTED_IMAGES),
  );
  const opened = new Map([...new Set(places)].map((place) => [place, openImage(files[place]!, reader)]));
  const readable = [...opened.values()].filter((image) => image !== null);
  if (readable.length > 0) return { file: folder, readable, opened };
  const problem = `none of the inspected images could be decoded: ${reader.skipped.notes.at(-1)}`;
  throw corrupt(folder, problem, `save them as ${SUPPORTED_FORMATS}`);
}

/**
 * Chooses the input size (`size` if given) and the channels. Without a saved model, the input is grayscale only if all
 * inspected images are.
 */
function chooseShape(
  train: Inspected,
  test: Inspected,
  size: number | undefined,
  saved: ImageSides | null,
): ImageShape {
  const all = [...train.readable, ...test.readable];
  const channels = (saved === null ? all.every(isGrayscale) : saved[2] === 1) ? 1 : 3;
  const pixelsOf = ({ file, readable }: Inspected) => ({ file, pixels: readable.map(({ pixels }) => pixels) });
  const numbers = normalizationTables(channels, whiteLevel(pixelsOf(train), pixelsOf(test)));
  if (saved !== null && size === undefined) return { height: saved[0], width: saved[1], channels, numbers };
  const [{ width, height }] = all as [Image];
  const isOwn = all.every((each) => each.width === width && each.height === height);
  if (size === undefined && isOwn && Math.max(width, height) <= MAX_NATIVE_SIDE)
    return { width, height, channels, numbers };
  const side = size ?? DEFAULT_SIDE;
  return { width: side, height: side, channels, numbers };
}

/** Height, width and channels. */
type ImageSides = readonly [number, number, number];

function savedShape(reference: Reference | null): ImageSides | null {
  const input = reference?.field === 'start' || reference?.hasSavedInputs ? reference.preparation.input : null;
  return input?.kind === 'pictures' ? input.shape : null;
}

function corrupt(file: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file, field: 'images', problem, hint });
}
