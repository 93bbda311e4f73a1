import { createHash } from 'node:crypto';
import { type Dataset, sampleSize } from '../dataset.ts';
import type { Reference } from '../reference.ts';

/** Only the first held-out samples are hashed, so that appended rows and `data.test` do not change the digest. */
export const HASHED_SAMPLES = 8;
const DIGEST_CHARACTERS = 8;

const UNKNOWN_HOLDOUT =
  'start does not record which samples it held out. If it was trained on this data, the scores are too high: ' +
  'use the seed of its run, or give the data a separate test split';
const OTHER_DATA =
  'this data is not exactly that of start, so other samples are held out. If start was trained on any of them, ' +
  'the scores are too high: give the data a separate test split';

/**
 * Records a data set's held-out samples in its preprocessing, and thereby in the model file. A run that continues from
 * that file holds out the same ones.
 *
 * @param saved The preprocessing of the model that the run starts from.
 */
export function withHoldoutRecord(dataset: Dataset, seed: number, saved: Reference | undefined): Dataset {
  const { preparation, isHeldOut, test, notes = [], warnings = [] } = dataset;
  const earlier = saved?.preparation.holdout;
  const holdout = isHeldOut ? { seed, samples: test.count, digest: digestOf(dataset) } : earlier;
  if (preparation === null || holdout === undefined) return dataset;
  const recorded = { ...dataset, preparation: { ...preparation, holdout } };
  if (saved === undefined || saved.isEvaluated) return recorded;
  if (earlier !== undefined) {
    const isSame = earlier.digest === holdout.digest && earlier.samples === holdout.samples;
    return isSame ? recorded : { ...recorded, warnings: [...warnings, OTHER_DATA] };
  }
  // The end of a text is held out, whatever the seed.
  if (test.isText) return recorded;
  // A foreign model, or one that gets a new head, has rarely been trained on the same data.
  return saved.isAssumed || saved.hasNewHead
    ? { ...recorded, notes: [...notes, UNKNOWN_HOLDOUT] }
    : { ...recorded, warnings: [...warnings, UNKNOWN_HOLDOUT] };
}

function digestOf(dataset: Dataset): string {
  const hash = createHash('sha256');
  const sample = new Float32Array(sampleSize(dataset));
  for (let index = 0; index < Math.min(HASHED_SAMPLES, dataset.test.count); index++) {
    (dataset.firstHeldOut ?? dataset.test).read(index, sample, 0);
    hash.update(sample);
  }
  return hash.digest('hex').slice(0, DIGEST_CHARACTERS);
}
