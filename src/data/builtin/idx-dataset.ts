import { type DataSource, ownShardOptions, type SampleCounts } from '../data-source.ts';
import type { Dataset } from '../dataset.ts';
import { pixelDataset } from '../pixel-dataset.ts';
import { type IdxArrays, idxFiles, joinIdx, readIdxFiles } from './idx-files.ts';

const DIGITS = '0123456789';
const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ';
/** Small letters that EMNIST tells from their capitals, where it does not tell all. */
const DISTINCT = 'abdefghnqrt';

/** What the labels of EMNIST's sets stand for, the first label first (Cohen et al., "EMNIST: extending MNIST to handwritten letters", 2017). */
const emnist: readonly (readonly [set: RegExp, first: number, names: string])[] = [
  [/^emnist-letters$/, 1, LETTERS],
  [/^emnist-byclass$/, 0, DIGITS + LETTERS + LETTERS.toLowerCase()],
  [/^emnist-(bymerge|balanced)$/, 0, DIGITS + LETTERS + DISTINCT],
];

/** Pictures of any size in IDX files, with any labels. */
export const idx: DataSource = {
  model: 'resnet-20',
  name: 'idx',
  task: 'classification',
  files: {
    ...idxFiles,
    description: 'four IDX files',
    hint: 'name the folder that holds the four files, named as those of MNIST are (run: --set data.path=DIR, peer: --data DIR)',
  },
  options: ['augment', ...ownShardOptions],
  open: async (counts, { disk, findFiles }) => {
    const found = await findFiles();
    return idxDataset(await readIdxFiles(disk, found), counts, found.set);
  },
};

/**
 * Each label that occurs is a class, in their order: many sets count from 1.
 *
 * @param set what the names of the files begin with
 * @throws DATA_CORRUPT, CONFIG_INVALID
 */
export function idxDataset(arrays: IdxArrays, counts: SampleCounts, set: string): Dataset {
  const occurring = new Set([...arrays.trainLabels.bytes, ...arrays.testLabels.bytes]);
  const labels = [...occurring].sort((a, b) => a - b);
  const numbers = new Map(labels.map((label, number) => [label, number]));
  const { sampleShape, train, test } = joinIdx(arrays, counts, (label) => numbers.get(label)!);
  const [, first = 0, names = ''] = emnist.find(([pattern]) => pattern.test(set)) ?? [];
  const classes = labels.map((label) => names[label - first] ?? String(label));
  return pixelDataset(idx.name, sampleShape, classes, train, test);
}
