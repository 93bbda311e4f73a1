import { MurmurError } from '../../support/errors.ts';
import { type DataSource, ownShardOptions, type SampleCounts } from '../data-source.ts';
import type { Dataset } from '../dataset.ts';
import { pixelDataset } from '../pixel-dataset.ts';
import { downloadFiles } from './download.ts';
import type { IdxArray } from './idx.ts';
import { type IdxArrays, idxFiles, joinIdx, readIdxFiles } from './idx-files.ts';
import { mnistFiles, mnistMirrors } from './mnist-files.ts';

const CLASSES = 10;

/** The sums of its files are not checked as they are read: any data set of the format with ten classes will do. */
export const mnist: DataSource = {
  name: 'mnist',
  model: 'lenet-300-100',
  task: 'classification',
  files: idxFiles,
  options: ['augment', ...ownShardOptions],
  shapes: () => ({ sampleShape: [28, 28], outputShape: [10] }),
  fetch: (folder, components, options) =>
    downloadFiles(components, mnistFiles, folder, { mirrors: mnistMirrors, ...options }),
  open: async (counts, { disk, findFiles }) =>
    mnistDataset(await readIdxFiles(disk, await findFiles(), requireDigits), counts),
};

/**
 * LeCun et al., "Gradient-based learning applied to document recognition", 1998.
 *
 * @throws DATA_CORRUPT where the arrays do not fit each other, CONFIG_INVALID where there are fewer samples than asked for
 */
export function mnistDataset(arrays: IdxArrays, counts: SampleCounts): Dataset {
  for (const labels of [arrays.trainLabels, arrays.testLabels]) requireDigits(labels);
  const { sampleShape, train, test } = joinIdx(arrays, counts, (label) => label);
  const classes = Array.from({ length: CLASSES }, (_, digit) => String(digit));
  // Which samples these are is told by their shape.
  return { ...pixelDataset(mnist.name, sampleShape, classes, train, test), preparation: null };
}

function requireDigits({ file, bytes }: IdxArray): void {
  const unknown = bytes.findIndex((label) => label >= CLASSES);
  if (unknown === -1) return;
  const [lowest, highest] = bytes.reduce(
    ([low, high], label) => [Math.min(low, label), Math.max(high, label)],
    [255, 0],
  );
  const problem = `is ${bytes[unknown]} where ${CLASSES - 1} is the highest: the file's labels go from ${lowest} to ${highest}`;
  const hint = 'set data.kind=idx, which takes any number of classes';
  throw new MurmurError({ code: 'DATA_CORRUPT', file, field: `label ${unknown}`, problem, hint });
}
