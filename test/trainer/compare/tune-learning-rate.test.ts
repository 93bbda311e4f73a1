import { expect, test } from 'vitest';
import { candidateLengths, placeOf } from '../../../runner/compare/length-search.ts';
import { inSequence } from '../../../runner/compare/tasks.ts';
import { type RateSearch, tunedRate } from '../../../trainer/compare/tune-learning-rate.ts';

const lengths = candidateLengths({ shortest: 10, isWhole: true });

/** A run meets the target with 1,000 samples at the best rate. Longer runs prefer lower rates, and high rates diverge. */
async function tuned(given: number, best: number, search: Partial<RateSearch> = {}) {
  let runs = 0;
  const shortfallAt = async (rate: number, length: number, seed: number) => {
    runs++;
    if (rate > (seed === 1 ? 5 : 0.8) * best) return Number.POSITIVE_INFINITY;
    return Math.log(1000 / length) + Math.log(rate / (best * (1000 / length) ** 0.3)) ** 2 / 3;
  };
  const first = placeOf(lengths, 20_000);
  const init = {
    given,
    lengths,
    first,
    seeds: [1],
    isPlausible: false,
    lengthens: false,
    shortfallAt,
    runTasks: inSequence,
  };
  return { ratio: (await tunedRate({ ...init, ...search })).rate / best, runs };
}

test.each([0.0003, 0.004, 0.03, 0.1, 0.5, 3])(
  'finds the best rate for the shortest run if that is %d',
  async (best) => {
    expect(Math.abs(Math.log((await tuned(0.1, best)).ratio))).toBeLessThan(Math.log(1.45));
  },
);

test('takes few runs if the given rate is good', async () => {
  expect((await tuned(0.1, 0.1, { first: placeOf(lengths, 1300), isPlausible: true })).runs).toBeLessThanOrEqual(10);
});

test('uses only the listed lengths, up to the first that meets the target', async () => {
  const { ratio } = await tuned(0.1, 0.02, { lengths: [500, 1100, 1e6], first: 0, lengthens: true });
  expect(Math.abs(Math.log(ratio))).toBeLessThan(Math.log(1.45));
});

test('avoids a rate at which another seed diverges', async () => {
  expect((await tuned(0.1, 0.1, { seeds: [1, 2] })).ratio).toBeCloseTo(0.71);
});
