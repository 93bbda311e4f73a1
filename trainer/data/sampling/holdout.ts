import { seededRandom } from '../../../src/support/random.ts';
import type { HoldoutOptions } from '../data-source.ts';
import { firstRows, integersOf, rowsWhere } from './row-numbers.ts';

/** If the data has no test split, one sample in each group of this many consecutive samples is held out for testing. */
export const SAMPLES_PER_TEST = 5;

/**
 * Returns a function that reports, for each sample in turn, whether it is held out. The seed picks one sample in each
 * group of five. A file that is sorted by class therefore has every class in both splits, and reading only the start of
 * a file gives the same assignment.
 */
export function holdoutSelector(seed: number): () => boolean {
  const random = seededRandom(seed).fork('samples to test on');
  let place = 0;
  let drawn = 0;
  return () => {
    if (place === 0) drawn = random.below(SAMPLES_PER_TEST);
    const isHeldOut = place === drawn;
    place = (place + 1) % SAMPLES_PER_TEST;
    return isHeldOut;
  };
}

/**
 * Splits the indices below `present` into training and test indices.
 *
 * @param isHeldOut is called for each index in turn
 */
export function holdoutSplit(
  present: number,
  { seed, holdsOut }: HoldoutOptions,
  isHeldOut: (index: number) => boolean = holdoutSelector(seed),
): { readonly train: Uint32Array; readonly test: Uint32Array } {
  const all = firstRows(present);
  if (!holdsOut) return { train: all, test: all };
  const marks = integersOf(all, (index) => Number(isHeldOut(index)));
  return { train: rowsWhere(all, (row) => marks[row] === 0), test: rowsWhere(all, (row) => marks[row] === 1) };
}
