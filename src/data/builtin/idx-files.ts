import type { Disk } from '../../support/disk.ts';
import { MurmurError } from '../../support/errors.ts';
import { type FileForm, type SampleCounts, usedSamples } from '../data-source.ts';
import type { FileSet } from '../discovery/file-sets.ts';
import type { LabeledPixels } from '../pixel-dataset.ts';
import { type IdxArray, MAX_IDX_BYTES, parseIdx } from './idx.ts';

/** Its publisher's and torchvision's names, those of archives that write a dot for the dash, and EMNIST's, with more before them. */
const IDX_NAME =
  /^(?:(.+)[-_ ])?(train|t10k|test)[-_ ](images|labels)([-_. ])idx\d(?:[-_. ](?:u?byte|short|int|float|double))?(\.gz)?$/i;

/** MNIST, and the many data sets that came in its format. */
export const idxFiles: FileForm = {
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
  hint: 'name the folder that holds the four files (run: --set data.path=DIR, peer: --data DIR), or none to have MNIST downloaded',
};

/** The four arrays that MNIST, and other data sets in its format, come as. */
export interface IdxArrays {
  /** [count, height, width], or [count, height, width, channels] */
  readonly trainImages: IdxArray;
  /** [count] */
  readonly trainLabels: IdxArray;
  readonly testImages: IdxArray;
  readonly testLabels: IdxArray;
}

/**
 * Reads the four files.
 *
 * @param requireLabels throws where these are none that the data set has: they are small, and are read first
 * @throws DATA_CORRUPT, and DATA_MISSING where a file has gone since it was found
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
    throw new MurmurError({ code: 'DATA_MISSING', field: 'data.path', path, hint: 'put the file back' });
  };
  const labels = { trainLabels: await read('train-labels', 1), testLabels: await read('t10k-labels', 1) };
  for (const array of Object.values(labels)) requireLabels(array);
  return { ...labels, trainImages: await read('train-images', 3), testImages: await read('t10k-images', 3) };
}

/**
 * Joins pictures and labels, as many as are asked for.
 *
 * @param classOf the number of a label's class
 * @throws DATA_CORRUPT where the arrays do not fit each other, CONFIG_INVALID where there are fewer samples than asked for
 */
export function joinIdx(
  { trainImages, trainLabels, testImages, testLabels }: IdxArrays,
  counts: SampleCounts,
  classOf: (label: number) => number,
): { sampleShape: number[]; train: LabeledPixels; test: LabeledPixels } {
  const sampleShape = trainImages.shape.slice(1);
  if (testImages.shape.slice(1).join() !== sampleShape.join()) {
    const problem = `${testImages.shape.join('x')} differs from ${trainImages.shape.join('x')} of training`;
    throw unfitting(testImages, 'shape', problem);
  }
  const size = sampleShape.reduce((product, side) => product * side, 1);
  const splitOf = (name: keyof SampleCounts, images: IdxArray, labels: IdxArray): LabeledPixels => {
    const present = images.shape[0]!;
    if (labels.shape[0] !== present) {
      throw unfitting(labels, 'shape[0]', `is ${labels.shape[0]} where ${images.file} has ${present} images`);
    }
    const count = usedSamples(name, counts[name], present, images.file);
    return {
      file: images.file,
      pixels: images.bytes.subarray(0, count * size),
      labels: Int32Array.from(labels.bytes.subarray(0, count), classOf),
    };
  };
  return {
    sampleShape: sampleShape[2] === 1 ? sampleShape.slice(0, 2) : sampleShape,
    train: splitOf('train', trainImages, trainLabels),
    test: splitOf('test', testImages, testLabels),
  };
}

function unfitting(array: IdxArray, field: string, problem: string): MurmurError {
  const hint = 'take all four files from one data set';
  return new MurmurError({ code: 'DATA_CORRUPT', file: array.file, field, problem, hint });
}
