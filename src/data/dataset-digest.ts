import { createHash } from 'node:crypto';
import { type Dataset, sampleSize } from './dataset.ts';

/** Samples of each split that are read for it, evenly spaced: photos take up to half a second each. */
const ROWS = 16;
const DIGEST_CHARACTERS = 16;

/**
 * A data set of files with its digest: of its size, all labels, and a few samples as a network gets them. So it is the same for
 * the same data in whatever files they came.
 */
export function withDigest(dataset: Omit<Dataset, 'digest'>): Dataset {
  const { targetSize, outputShape, train, test } = dataset;
  const size = sampleSize(dataset);
  // Not its shape: a table's row and a grey picture may be the same numbers.
  const hash = createHash('sha256').update(JSON.stringify([size, outputShape, train.count, test.count]));
  const [row, targets] = [new Float32Array(size), new Float32Array(targetSize)];
  for (const split of [train, test]) {
    if (split.labels !== null) hash.update(split.labels);
    for (let at = 0; at < ROWS; at++) {
      const index = Math.floor((at * split.count) / ROWS);
      split.read(index, row, 0);
      hash.update(row);
      if (!split.readTargets) continue;
      split.readTargets(index, targets, 0);
      hash.update(targets);
    }
  }
  return { ...dataset, digest: hash.digest('hex').slice(0, DIGEST_CHARACTERS) };
}
