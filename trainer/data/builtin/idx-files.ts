import { MurmurError } from '../../../src/support/errors.ts';
import type { Disk } from '../../../src/system/disk.ts';
import { type FileConvention, type SampleCounts, usedSamples } from '../data-source.ts';
import type { FileSet } from '../discovery/file-sets.ts';
import type { LabeledPixels } from '../images/pixel-dataset.ts';
import { missingData } from '../read-file.ts';
import { evenSample } from '../sampling/even-sample.ts';
import { type IdxArray, MAX_IDX_BYTES, parseIdx } from './idx.ts';

/**
 * Matches the original MNIST file names, variants that have a dot instead of a dash, and prefixed names such as
 * EMNIST's.
 */
const IDX_NAME =
  /^(?:(.+)[-_ ])?(train|t10k|test)[-_ ](images|labels)([-_. ])idx\d(?:[-_. ](?:u?byte|short|int|float|double))?(\.gz)?$/is;

/** The file naming of MNIST and of the many data sets that use its format. */
export const idxFiles: FileConvention = {
  description: 'the four IDX files of MNIST',
  partOf(name) {
    const [, set = '', split, content, divider, packed] = IDX_NAME.exec(name) ?? [];
    if (split === undefined) return null;
    const part = `${split.toLowerCase() === 'train' ? 'train' : 't10k'}-${content!.toLowerCase()}`;
    return { set: set.toLowerCase(), part, rank: (divider === '.' ? 2 : 0) + (packed === undefined ? 0 : 1) };
  },
  needed: {
    'train-images': 'train-images-idx3-ubyte',
    'train-labels': 'train-labels-idx1-ubyte',
    't10k-images': 't10k-images-idx3-ubyte',
    't10k-labels': 't10k-labels-idx1-ubyte',
  },
  hint: 'set data.path (or --data) to the folder with the four IDX files, or omit it to download MNIST',
};

/** The four arrays of a data set in MNIST's format. */
export interface IdxArrays {
  /** [count, height, width], or [count, height, width, channels] */
  readonly trainImages: IdxArray;
  /** [count] */
  readonly trainLabels: IdxArray;
  readonly testImages: IdxArray;
  readonly testLabels: IdxArray;
}

/**
 * Reads the four IDX files.
 *
 * @param requireLabels validates the labels. It runs before the much larger image files are read.
 * @throws DATA_CORRUPT, or DATA_MISSING if a file was deleted after it was found
 */
export async function readIdxFiles(
  disk: Disk,
  { files }: FileSet,
  requireLabels: (labels: IdxArray) => void = () => {},
): Promise<IdxArrays> {
  const read = async (part: string, dimensions: 1 | 3) => {
    const path = files.get(part)!;
    const content = await disk.read(path, MAX_IDX_BYTES);
    if (content !== null) return parseIdx(path, content, dimensions);
    throw missingData('data.path', path, 'check that the file still exists');
  };
  const labels = { trainLabels: await read('train-labels', 1), testLabels: await read('t10k-labels', 1) };
  for (const array of Object.values(labels)) requireLabels(array);
  return { ...labels, trainImages: await read('train-images', 3), testImages: await read('t10k-images', 3) };
}

/**
 * Pairs the images with their labels, and takes the requested counts.
 *
 * @param classOf maps a label to its class index
 * @throws DATA_CORRUPT if the shapes do not match, CONFIG_INVALID if there are fewer samples than requested
 */
export function joinIdx(
  { trainImages, trainLabels, testImages, testLabels }: IdxArrays,
  counts: SampleCounts,
  classOf: (label: number) => number,
): { sampleShape: number[]; train: LabeledPixels; test: LabeledPixels } {
  const sampleShape = trainImages.shape.slice(1);
  if (testImages.shape.slice(1).join() !== sampleShape.join()) {
    const problem =
      `the test images are ${testImages.shape.join('x')}, ` +
      `but the training images are ${trainImages.shape.join('x')}`;
    throw shapeMismatch(testImages, 'shape', problem);
  }
  const size = sampleShape.reduce((product, side) => product * side, 1);
  const splitOf = (name: keyof SampleCounts, images: IdxArray, labels: IdxArray): LabeledPixels => {
    const present = images.shape[0]!;
    if (labels.shape[0] !== present) {
      throw shapeMismatch(
        labels,
        'shape[0]',
        `there are ${labels.shape[0]} labels, but ${images.file} has ${present} images`,
      );
    }
    const count = usedSamples(name, counts[name], present, images.file);
    const { file, bytes } = images;
    if (count === present) return { file, pixels: bytes, labels: Int32Array.from(labels.bytes, classOf) };
    const rows = evenSample(present, count);
    const pixels = new Uint8Array(count * size);
    for (const [at, row] of rows.entries()) pixels.set(bytes.subarray(row * size, (row + 1) * size), at * size);
    return { file, pixels, labels: Int32Array.from(rows, (row) => classOf(labels.bytes[row]!)) };
  };
  return {
    sampleShape: sampleShape[2] === 1 ? sampleShape.slice(0, 2) : sampleShape,
    train: splitOf('train', trainImages, trainLabels),
    test: splitOf('test', testImages, testLabels),
  };
}

function shapeMismatch(array: IdxArray, field: string, problem: string): MurmurError {
  const hint = 'use four files from the same data set';
  return new MurmurError({ code: 'DATA_CORRUPT', file: array.file, field, problem, hint });
}
