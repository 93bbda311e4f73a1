import { seededRandom } from '../support/random.ts';
import type { Dealing, SampleCounts } from './data-source.ts';

/** Of so many samples that follow one another one is held out to test on, where there are no others for it. */
export const SAMPLES_PER_TEST = 5;

/**
 * Says of each sample in turn whether it is held out: one of each five, drawn by the seed. So a file that is sorted by class has
 * each in both parts, and whoever reads its beginning alone finds the same.
 */
export function heldOut(seed: number): () => boolean {
  const random = seededRandom(seed).fork('samples to test on');
  let [place, drawn] = [0, 0];
  return () => {
    if (place === 0) drawn = random.below(SAMPLES_PER_TEST);
    const isHeldOut = place === drawn;
    place = (place + 1) % SAMPLES_PER_TEST;
    return isHeldOut;
  };
}

/** Deals out samples that are known by their number alone, no more than are wanted. */
export function dealSamples(
  present: number,
  { seed, holdsOut }: Dealing,
  wanted: SampleCounts,
): { readonly train: Uint32Array; readonly test: Uint32Array } {
  if (!holdsOut) {
    const first = (count: number | null) =>
      Uint32Array.from({ length: Math.min(count ?? present, present) }, (_, row) => row);
    return { train: first(wanted.train), test: first(wanted.test) };
  }
  const isHeldOut = heldOut(seed);
  const rows = { train: [] as number[], test: [] as number[] };
  const isFull = (part: 'train' | 'test') => rows[part].length >= (wanted[part] ?? present);
  for (let row = 0; row < present && !(isFull('train') && isFull('test')); row++) {
    const part = isHeldOut() ? 'test' : 'train';
    if (!isFull(part)) rows[part].push(row);
  }
  return { train: Uint32Array.from(rows.train), test: Uint32Array.from(rows.test) };
}
