import { countProgress } from '../../../src/support/progress.ts';
import { requireSmallLosses } from '../data-loss.ts';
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
import { unreadable } from '../read-file.ts';
import type { Reference } from '../reference.ts';
import { evenSample } from '../sampling/even-sample.ts';
import { holdoutSplit } from '../sampling/holdout.ts';
import { HASHED_SAMPLES } from '../sampling/holdout-record.ts';
import { mergeRows } from '../sampling/merge-rows.ts';
import { describeRendering, detectRendering, renderingOf, renderingSample } from './choose-rendering.ts';
import { imageDecoder } from './decode.ts';
import { type Image, type ImageSize, isGrayscale } from './image.ts';
import { CHECKED_IMAGES, type CheckedImages, ImageCheck } from './image-check.ts';
import { hasImages, type ImageListing } from './image-folder.ts';
import type { ImageFile } from './image-order.ts';
import { type ImageShape, imageSplit } from './image-split.ts';
import { imageLosses } from './lost-images.ts';
import { imagePreparation, normalizationTables } from './normalization.ts';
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
  const splits = withTest(listed, context);
  if (splits.train.length === 0 || splits.test.length === 0) {
    requireSmallLosses(folder, imageLosses(listed.lost, listed.lost.length + listed.train.length));
    throw unreadable(folder, 'images', 'there are too few images for a training and a test split', 'add more images');
  }
  const [train, test] = (['train', 'test'] as const).map((name) =>
    select(splits[name], usedSamples(name, fields[name], splits[name].length, folder)),
  ) as [Selection, Selection];
  // Test images must not change what the model is trained on. They count only in data that is read for scoring.
  const sample = renderingSample(context.holdsOut ? { ...listed, test: null } : listed);
  await listed.load?.([...train.files, ...test.files, ...sample]);
  const decode = await imageDecoder();
  const rendering = reference === null ? detectRendering(sample, { disk, decode }) : renderingOf(reference);
  skipped.notes.push(...describeRendering(rendering));
  const check = new ImageCheck(folder, listed, { disk, decode, skipped, rendering }, [train.files, test.files]);
  const saved = savedShape(reference);
  const losses = await check.run(reducedSize(fields.size, saved));
  const [trainImages, testImages] = check.splits as [CheckedImages, CheckedImages];
  const inspected = { train: inspect(trainImages, folder), test: inspect(testImages, folder) };
  const form = chooseShape(inspected, context.holdsOut, fields.size, saved);
  const { height, width, channels } = form;
  const sampleShape = channels === 1 ? [height, width] : [height, width, channels];
  const preparation = imagePreparation(sampleShape, classes);
  return withDigest({
    name: images.name,
    sampleShape,
    ...classificationFields(classes.length),
    preparation: { ...preparation, input: { ...preparation.input, ...rendering } },
    notes: skipped.notes,
    losses,
    lateLosses: () => check.lateLosses(),
    isHeldOut: listed.test === null && context.holdsOut,
    train: imageSplit(trainImages, train.used, form, inspected.train.opened),
    test: imageSplit(testImages, test.used, form, inspected.test.opened),
    ...(fields.test !== null && { firstHeldOut: imageSplit(testImages, test.first, form, new Map()) }),
  });
}

/** The images of a split that are loaded and checked. `used` and `first` are indices into `files`. */
interface Selection {
  readonly files: readonly ImageFile[];
  readonly used: Uint32Array;
  /** The first images of the split. */
  readonly first: Uint32Array;
}

/**
 * Takes `count` images, evenly from each class. If these are few, more are checked, because the share of broken ones
 * would be a matter of luck.
 */
function select(files: readonly ImageFile[], count: number): Selection {
  const byClass = evenSample(files.length, null).sort((a, b) => files[a]!.label - files[b]!.label || a - b);
  const used = evenSample(files.length, count)
    .map((at) => byClass[at]!)
    .sort();
  const first = evenSample(Math.min(HASHED_SAMPLES, files.length), null);
  const { rows, places } = mergeRows([
    used,
    first,
    evenSample(files.length, count < CHECKED_IMAGES ? CHECKED_IMAGES : 0),
  ]);
  return { files: Array.from(rows, (row) => files[row]!), used: places[0]!, first: places[1]! };
}

/** Returns the training and test images. If there is no test split, part of the training images is held out. */
function withTest(
  { train, test }: ImageListing,
  holdout: HoldoutOptions,
): Record<'train' | 'test', readonly ImageFile[]> {
  if (test !== null) return { train, test };
  const indices = holdoutSplit(train.length, holdout);
  const of = (places: Uint32Array) => Array.from(places, (place) => train[place]!);
  return { train: of(indices.train), test: of(indices.test) };
}

interface Inspected {
  readonly file: string;
  readonly readable: readonly Image[];
  /** The inspected images by index. */
  readonly opened: ReadonlyMap<number, Image>;
}

/** Decodes a few evenly spaced images. */
function inspect(images: CheckedImages, folder: string): Inspected {
  const places = Array.from({ length: INSPECTED_IMAGES }, (_, at) =>
    Math.floor((at * images.files.length) / INSPECTED_IMAGES),
  );
  const distinct = new Set(places);
  using progress = countProgress('inspecting the images', 'image', distinct.size);
  const opened = new Map<number, Image>();
  for (const place of distinct) {
    opened.set(place, images.openOrReplace(place));
    progress.advance();
  }
  return { file: folder, readable: [...opened.values()], opened };
}

/**
 * Chooses the input size (`size` if given) and the channels. Without a saved model, the input is grayscale only if all
 * inspected images are.
 */
function chooseShape(
  { train, test }: Record<'train' | 'test', Inspected>,
  ignoresTest: boolean,
  size: number | undefined,
  saved: ImageSides | null,
): ImageShape {
  const all = ignoresTest ? train.readable : [...train.readable, ...test.readable];
  const channels = (saved === null ? all.every(isGrayscale) : saved[2] === 1) ? 1 : 3;
  const pixelsOf = ({ file, readable }: Inspected) => ({ file, pixels: readable.map(({ pixels }) => pixels) });
  const numbers = normalizationTables(channels, whiteLevel(pixelsOf(train), pixelsOf(test)));
  const [{ width, height }] = all as readonly [Image];
  const isOwn = all.every((each) => each.width === width && each.height === height);
  const keepsSize = saved === null && size === undefined && isOwn && Math.max(width, height) <= MAX_NATIVE_SIDE;
  return { ...(keepsSize ? { width, height } : reducedSize(size, saved)), channels, numbers };
}

/** Returns the input size for images that do not keep their own. */
function reducedSize(size: number | undefined, saved: ImageSides | null): ImageSize {
  return { height: size ?? saved?.[0] ?? DEFAULT_SIDE, width: size ?? saved?.[1] ?? DEFAULT_SIDE };
}

/** Height, width and channels. */
type ImageSides = readonly [number, number, number];

function savedShape(reference: Reference | null): ImageSides | null {
  const input = reference?.field === 'start' || reference?.hasSavedInputs ? reference.preparation.input : null;
  return input?.kind === 'images' ? input.shape : null;
}
