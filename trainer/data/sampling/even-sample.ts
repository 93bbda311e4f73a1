import { seededRandom } from '../../../src/support/random.ts';
import { firstRows } from './row-numbers.ts';

/**
 * Returns the ascending indices of the samples that a limit such as `data.train` takes. They depend only on the two
 * counts, so all peers take the same ones.
 *
 * This is Deville's systematic sampling. One sample is drawn from each of `wanted` equal slices, so sorted data keeps
 * its proportions. Every sample has the same chance, so data whose classes repeat periodically keeps them too.
 *
 * @param wanted null, or a count of at least `present`, takes all samples
 */
export function evenSample(present: number, wanted: number | null): Uint32Array {
  if (wanted === null || wanted >= present) return firstRows(present);
  const random = seededRandom('even sample');
  const width = present / wanted;
  const taken = new Uint32Array(wanted);
  for (let slice = 0; slice < wanted; slice++) {
    const start = (slice * present) / wanted;
    const end = ((slice + 1) * present) / wanted;
    // A sample that straddles two slices gets the rest of its chance in the second, unless the first has taken it.
    const straddling = Math.floor(start);
    const inner = Math.ceil(start);
    const chance = taken[slice - 1] === straddling ? 0 : (inner - start) / (width - (start - straddling));
    taken[slice] =
      random.uniform() < chance
        ? straddling
        : Math.min(Math.floor(inner + random.uniform() * (end - inner)), Math.ceil(end) - 1);
  }
  return taken;
}

/** Returns the rows that `evenSample` takes. If it takes all, the result is `rows` itself. */
export function evenSampleOf(rows: Uint32Array, wanted: number | null): Uint32Array {
  return wanted === null || wanted >= rows.length ? rows : evenSample(rows.length, wanted).map((at) => rows[at]!);
}
