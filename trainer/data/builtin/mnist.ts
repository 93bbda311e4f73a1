import { MurmurError } from '../../../src/support/errors.ts';
import { type DataSource, privateDataOptions, type SampleCounts } from '../data-source.ts';
import type { Dataset } from '../dataset.ts';
import { pixelDataset } from '../images/pixel-dataset.ts';
import { downloadFiles } from './download.ts';
import type { IdxArray } from './idx.ts';
import { type IdxArrays, idxFiles, joinIdx, readIdxFiles } from './idx-files.ts';
import { mnistFiles, mnistMirrors } from './mnist-files.ts';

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
  throw new MurmurError({ code: 'DATA_CORRUPT', file, field: `label ${unknown}`, problem, hint });
}
