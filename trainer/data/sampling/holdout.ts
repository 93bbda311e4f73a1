import { seededRandom } from '../../../src/support/random.ts';
import type { HoldoutOptions, SampleCounts } from '../data-source.ts';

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

/** Splits the indices below `present` into training and test indices, up to the `wanted` counts. */
export function holdoutSplit(
  present: number,
  { seed, holdsOut }: HoldoutOptions,
  wanted: SampleCounts,
): { readonly train: Uint32Array; readonly test: Uint32Array } {
  if (!holdsOut) {
    const first = (count: number | null) =>
      Uint32Array.from({ length: Math.min(count ?? present, present) }, (_, row) => row);
    return { train: first(wanted.train), test: first(wanted.test) };
  }
  const isHeldOut = holdoutSelector(seed);
  const rows = { train: [] as number[], test: [] as number[] };
  const isFull = (part: 'train' | 'test') => rows[part].length >= (wanted[part] ?? present);
  for (let row = 0; row < present && !(isFull('train') && isFull('test')); row++) {
    const part = isHeldOut() ? 'test' : 'train';
    if (!isFull(part)) rows[part].push(row);
  }
  return { train: Uint32Array.from(rows.train), test: Uint32Array.from(rows.test) };
}
