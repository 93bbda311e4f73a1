import { createHash } from 'node:crypto';
import { type Dataset, sampleSize } from './dataset.ts';

/**
 * The number of evenly spaced samples hashed per split. It is small because decoding a photo can take half a second.
 */
const ROWS = 16;
const DIGEST_CHARACTERS = 16;

/**
 * Adds a digest to a data set that was read from files. The digest covers the sizes, all labels and a few preprocessed
 * samples, so it does not depend on the file format.
 */
export function withDigest(dataset: Omit<Dataset, 'digest'>): Dataset {
  const { targetSize, outputShape, train, test } = dataset;
  const size = sampleSize(dataset);
  // Hash the size instead of the shape, because a table row and a grayscale image can hold the same values.
  const hash = createHash('sha256').update(JSON.stringify([size, outputShape, train.count, test.count]));
  const row = new Float32Array(size);
  const targets = new Float32Array(targetSize);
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
