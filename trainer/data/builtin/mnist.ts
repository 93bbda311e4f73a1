import type { PublishedFile } from '../../../src/system/download.ts';
import { type DataSource, privateDataOptions, type SampleCounts } from '../data-source.ts';
import type { Dataset } from '../dataset.ts';
import { pixelDataset } from '../images/pixel-dataset.ts';
import { unreadable } from '../read-file.ts';
import { downloadFiles } from './download.ts';
import type { IdxArray } from './idx.ts';
import { type IdxArrays, idxFiles, joinIdx, readIdxFiles } from './idx-files.ts';

/** The mirrors of MNIST, in the order in which they are tried. */
export const mnistMirrors: readonly string[] = [
  'https://ossci-datasets.s3.amazonaws.com/mnist/',
  'https://storage.googleapis.com/cvdf-datasets/mnist/',
];

/** The published files of MNIST. No more than `bytes` bytes are read from a mirror. */
export const mnistFiles: readonly PublishedFile[] = [
  {
    name: 'train-images-idx3-ubyte.gz',
    bytes: 9_912_422,
    sha256: '440fcabf73cc546fa21475e81ea370265605f56be210a4024d2ca8f203523609',
  },
  {
    name: 'train-labels-idx1-ubyte.gz',
    bytes: 28_881,
    sha256: '3552534a0a558bbed6aed32b30c495cca23d567ec52cac8be1a0730e8010255c',
  },
  {
    name: 't10k-images-idx3-ubyte.gz',
    bytes: 1_648_877,
    sha256: '8d422c7b0a1c1c79245a5bcf07fe86e33eeafee792b84584aec276f5a2dbc4e6',
  },
  {
    name: 't10k-labels-idx1-ubyte.gz',
    bytes: 4_542,
    sha256: 'f7ae60f92e00ec6debd23a6088c31dbd2371eca3ffa0defaefb259924204aec6',
  },
];

const CLASSES = 10;

/** The data source for MNIST. Local files are not checksummed, so any ten-class data set in this format also works. */
export const mnist: DataSource = {
  name: 'mnist',
  model: 'lenet-300-100',
  task: 'classification',
  files: idxFiles,
  options: ['augment', ...privateDataOptions],
  shapes: () => ({ sampleShape: [28, 28], outputShape: [10] }),
  fetch: (folder, components, options) =>
    downloadFiles(components, mnistFiles, folder, { mirrors: mnistMirrors, ...options }),
  open: async (counts, { disk, findFiles }) =>
    mnistDataset(await readIdxFiles(disk, await findFiles(), requireDigits), counts),
};

/**
 * Builds the MNIST data set (LeCun et al., "Gradient-based learning applied to document recognition", 1998).
 *
 * @throws DATA_CORRUPT if the shapes do not match, CONFIG_INVALID if there are fewer samples than requested
 */
export function mnistDataset(arrays: IdxArrays, counts: SampleCounts): Dataset {
  for (const labels of [arrays.trainLabels, arrays.testLabels]) requireDigits(labels);
  const { sampleShape, train, test } = joinIdx(arrays, counts, (label) => label);
  const classes = Array.from({ length: CLASSES }, (_, digit) => String(digit));
  // The sample shape implies the preprocessing, so none is stored.
  return { ...pixelDataset(mnist.name, sampleShape, classes, train, test), preparation: null };
}

function requireDigits({ file, bytes }: IdxArray): void {
  const unknown = bytes.findIndex((label) => label >= CLASSES);
  if (unknown === -1) return;
  const lowest = bytes.reduce((low, label) => Math.min(low, label), 255);
  const highest = bytes.reduce((high, label) => Math.max(high, label), 0);
  const problem =
    `the value is ${bytes[unknown]}, but MNIST's highest class is ${CLASSES - 1} ` +
    `(this file's labels range from ${lowest} to ${highest})`;
  const hint = 'set data.kind=idx, which supports any number of classes';
  throw unreadable(file, `label ${unknown}`, problem, hint);
}
