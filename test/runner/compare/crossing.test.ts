import { expect, test } from 'vitest';
import { crossingOf, extrapolatedSeconds } from '../../../runner/compare/crossing.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { TARGET } from './comparisons.ts';

const curveOf = (scores: readonly number[]) => scores.map((y, index) => ({ x: index + 1, y }));

test.each([
  ['drops', [4, 3, 2.5, 1.9, 1.5], 4, 3, 4],
  ['flattens', [4, 3, 2.2, 1.8, 1.5], 4, 3.25, 3.5],
  ['overfits', [4, 2.4, 1.9, 1.88, 2.08, 2.4, 2.8, 3.2], 3, 2.25, 2.8],
  ['begins below the target', [1.9, 1.5, 1.2], 1, 0, 1],
])('a smooth curve that %s crosses between two scores', (_, scores, seconds, earliest, latest) => {
  expect(crossingOf(curveOf(scores), TARGET)).toEqual({
    seconds,
    earliest: expect.closeTo(earliest),
    latest: expect.closeTo(latest),
    isNoisy: false,
  });
});

test('the trend of noisy scores decides, and its true crossing is usually within the range', () => {
  const crossings = Array.from({ length: 100 }, (_, seed) => {
    const random = seededRandom(seed);
    const scores = Array.from({ length: 400 }, (_, step) => 1 + 200 / (step + 1) + 0.4 * random.normal());
    return { lucky: 1 + scores.findIndex((score) => score <= 2), ...crossingOf(curveOf(scores), TARGET) };
  });
  const meanOf = (key: 'lucky' | 'seconds') => crossings.reduce((sum, each) => sum + each[key]!, 0) / 100;
  expect(meanOf('lucky')).toBeLessThan(130);
  expect(Math.abs(meanOf('seconds') / 200 - 1)).toBeLessThan(0.05);
  expect(crossings.filter(({ earliest, latest }) => earliest <= 200 && latest >= 200).length).toBeGreaterThan(90);
});

test('a score that meets the target against the trend bounds the time from below', () => {
  const scores = Array.from({ length: 40 }, (_, index) => (index === 9 ? 1.99 : 2.5 + 0.3 * (index % 2)));
  expect(crossingOf(curveOf(scores), TARGET)).toMatchObject({ seconds: null, earliest: 9, isNoisy: true });
});

test.each([
  [[5, 4, 3], 4],
  [[3.2, 3.1, 3], 6],
  [[3, 3, 3], 3],
])('the scores %j cannot reach the target before %d', (scores, seconds) => {
  expect(extrapolatedSeconds(curveOf(scores), TARGET)).toBeCloseTo(seconds);
});
