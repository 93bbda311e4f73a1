import { type DataSource, privateDataOptions, type SampleCounts } from '../data-source.ts';
import type { Dataset } from '../dataset.ts';
import { pixelDataset } from '../images/pixel-dataset.ts';
import { type IdxArrays, idxFiles, joinIdx, readIdxFiles } from './idx-files.ts';

const DIGITS = '0123456789';
const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ';
/** The lowercase letters that EMNIST's merged sets keep separate from their capitals. */
const DISTINCT = 'abdefghnqrt';

/**
 * The first label and the class names of each EMNIST set (Cohen et al., "EMNIST: extending MNIST to handwritten
 * letters", 2017).
 */
const emnist: readonly (readonly [set: RegExp, first: number, names: string])[] = [
  [/^emnist-letters$/, 1, LETTERS],
  [/^emnist-byclass$/, 0, DIGITS + LETTERS + LETTERS.toLowerCase()],
  [/^emnist-(bymerge|balanced)$/, 0, DIGITS + LETTERS + DISTINCT],
];

/** The data source for IDX files with any image size and any labels. */
export const idx: DataSource = {
  model: 'resnet-20',
  name: 'idx',
  task: 'classification',
  files: {
    ...idxFiles,
    description: 'four IDX files',
    hint: "set data.path (or --data) to the folder with the four files, which must be named like MNIST's",
  },
  options: ['augment', ...privateDataOptions],
  open: async (counts, { disk, findFiles }) => {
    const found = await findFiles();
    return idxDataset(await readIdxFiles(disk, found), counts, found.set);
  },
};

/**
 * Builds a data set from IDX arrays. The labels that occur are renumbered from 0, because many data sets start at 1.
 *
 * @param set the prefix of the file names, which identifies EMNIST
 * @throws DATA_CORRUPT, CONFIG_INVALID
 */
function idxDataset(arrays: IdxArrays, counts: SampleCounts, set: string): Dataset {
  const occurring = new Set([...arrays.trainLabels.bytes, ...arrays.testLabels.bytes]);
  const labels = [...occurring].sort((a, b) => a - b);
  const numbers = new Map(labels.map((label, number) => [label, number]));
  const { sampleShape, train, test } = joinIdx(arrays, counts, (label) => numbers.get(label)!);
  const [, first = 0, names = ''] = emnist.find(([pattern]) => pattern.test(set)) ?? [];
  const classes = labels.map((label) => names[label - first] ?? String(label));
  return pixelDataset(idx.name, sampleShape, classes, train, test);
}
