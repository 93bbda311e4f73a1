import { MurmurError } from '../../support/errors.ts';
import {
  type DataFields,
  type DataSource,
  type Dealing,
  ownShardOptions,
  type Surroundings,
  usedSamples,
} from '../data-source.ts';
import { classesOf, type Dataset } from '../dataset.ts';
import { withDigest } from '../dataset-digest.ts';
import { dealSamples } from '../held-out-rows.ts';
import { numbersOfBytes, picturePreparation } from '../input-scaling.ts';
import { whiteLevel } from '../pixel-range.ts';
import { describeRendering, detectRendering, renderingOf, renderingSample } from './choose-rendering.ts';
import { pictureDecoder } from './decode.ts';
import { isGrey, type Picture } from './image.ts';
import { hasPictures, type PictureFolder } from './image-folder.ts';
import { SUPPORTED_FORMATS } from './image-formats.ts';
import type { PictureFile } from './image-order.ts';
import { type PictureForm, PictureSplit } from './image-split.ts';
import { openPicture, type PictureReader } from './open-image.ts';

/** The number of evenly spaced images per split that are inspected to choose the input size and channels. */
const LOOKED_AT = 16;
/** If all images have the same size, they keep it, provided that neither side is longer than this. */
const MAX_OWN_SIDE = 128;
/**
 * Otherwise images are resized to squares of this size, which is enough to recognize objects and can be trained on a
 * CPU.
 */
const USUAL_SIDE = 64;

/**
 * The data source for images, either in one folder per class (like torchvision's `ImageFolder`) or listed in a table.
 */
export const pictures: DataSource = {
  model: 'resnet-20',
  name: 'images',
  task: 'classification',
  files: {
    description: 'images in one folder per class',
    partOf: () => null,
    needed: {},
    takes: hasPictures,
    hint: 'give the path of a folder that has one subfolder of PNG, JPEG, WebP or BMP files per class',
  },
  options: ['target', 'size', 'augment', ...ownShardOptions],
  open: openPictures,
};

async function openPictures(fields: DataFields, surroundings: Surroundings): Promise<Dataset> {
  const { disk, place: folder, shared } = surroundings;
  const { listImages } = await import('./list-images.ts');
  const listed = await listImages(surroundings, fields.target);
  const { classes, leftOut } = listed;
  const { train, test } = withTest(listed, surroundings);
  const used = {
    train: train.slice(0, usedSamples('train', fields.train, train.length, folder)),
    test: test.slice(0, usedSamples('test', fields.test, test.length, folder)),
  };
  const sample = renderingSample(listed);
  await listed.load?.([...used.train, ...used.test, ...sample]);
  const decode = await pictureDecoder();
  const rendering = shared === null ? detectRendering(sample, { disk, decode }) : renderingOf(shared);
  leftOut.notes.push(...describeRendering(rendering));
  const reader: PictureReader = { disk, decode, leftOut, rendering };
  const looked = { train: lookAt(used.train, reader, folder), test: lookAt(used.test, reader, folder) };
  const form = formOf(looked.train, looked.test, fields.size);
  const { height, width, channels } = form;
  const sampleShape = channels === 1 ? [height, width] : [height, width, channels];
  const preparation = picturePreparation(sampleShape, classes);
  return withDigest({
    name: pictures.name,
    sampleShape,
    ...classesOf(classes.length),
    preparation: { ...preparation, input: { ...preparation.input, ...rendering } },
    notes: leftOut.notes,
    train: new PictureSplit(used.train, reader, form, looked.train.opened),
    test: new PictureSplit(used.test, reader, form, looked.test.opened),
  });
}

/** Returns the training and test images. If there is no test split, part of the training images is held out. */
function withTest({ train, test }: PictureFolder, dealing: Dealing): Record<'train' | 'test', readonly PictureFile[]> {
  if (test !== null) return { train, test };
  const dealt = dealSamples(train.length, dealing, { train: null, test: null });
  const of = (places: Uint32Array) => Array.from(places, (place) => train[place]!);
  return { train: of(dealt.train), test: of(dealt.test) };
}

interface Looked {
  readonly file: string;
  readonly sound: readonly Picture[];
  /** The inspected images by index. Null marks an unreadable image. */
  readonly opened: ReadonlyMap<number, Picture | null>;
}

/** Decodes a few evenly spaced images. Throws DATA_CORRUPT if none can be decoded. */
function lookAt(files: readonly PictureFile[], reader: PictureReader, folder: string): Looked {
  if (files.length === 0)
    throw corrupt(folder, 'there are too few images for a training and a test split', 'add more images');
  const places = Array.from({ length: LOOKED_AT }, (_, at) => Math.floor((at * files.length) / LOOKED_AT));
  const opened = new Map([...new Set(places)].map((place) => [place, openPicture(files[place]!, reader)]));
  const sound = [...opened.values()].filter((picture) => picture !== null);
  if (sound.length > 0) return { file: folder, sound, opened };
  const problem = `none of the inspected images could be decoded: ${reader.leftOut.notes.at(-1)}`;
  throw corrupt(folder, problem, `save them as ${SUPPORTED_FORMATS}`);
}

/**
 * Chooses the input size (`size` if given) and the channels. The input is grayscale only if all inspected images are.
 */
function formOf(train: Looked, test: Looked, size: number | undefined): PictureForm {
  const all = [...train.sound, ...test.sound];
  const channels = all.every(isGrey) ? 1 : 3;
  const pixelsOf = ({ file, sound }: Looked) => ({ file, pixels: sound.map(({ pixels }) => pixels) });
  const numbers = numbersOfBytes(channels, whiteLevel(pixelsOf(train), pixelsOf(test)));
  const [{ width, height }] = all as [Picture];
  const isOwn = all.every((each) => each.width === width && each.height === height);
  if (size === undefined && isOwn && Math.max(width, height) <= MAX_OWN_SIDE)
    return { width, height, channels, numbers };
  const side = size ?? USUAL_SIDE;
  return { width: side, height: side, channels, numbers };
}

function corrupt(file: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file, field: 'pictures', problem, hint });
}
