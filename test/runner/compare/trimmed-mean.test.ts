import { expect, test } from 'vitest';
import { standardError, trimmedMean } from '../../../runner/compare/trimmed-mean.ts';

test('drops the fastest and slowest run, and gives a confidence interval for the rest', () => {
  const estimate = trimmedMean([10, 1, 2, 3, 4, 5, 6, 7, 8, 9])!;
  // The ends are winsorized to 2 and 9, the variance is 66.5 / 9, and t is 2.365 for 7 degrees of freedom.
  expect(estimate.mean).toBe(5.5);
  expect(estimate.high! - estimate.mean).toBeCloseTo((2.365 * Math.sqrt(10 * (66.5 / 9))) / 8, 9);
  expect(estimate.mean - estimate.low!).toBeCloseTo(estimate.high! - estimate.mean, 9);
});

test('one miss in five runs is dropped, and two misses leave no mean', () => {
  expect(trimmedMean([3, Infinity, 1, 2, 4])!.mean).toBe(3);
  expect(trimmedMean([3, Infinity, 1, 2, Infinity])).toBeNull();
});

test('the standard error uses the sample variance', () => {
  expect(standardError([1, 2, 3])).toBeCloseTo(1 / Math.sqrt(3));
});

test('no run is dropped if there are only a few', () => {
  expect(trimmedMean([1, 3])).toMatchObject({ mean: 2 });
  expect(trimmedMean([1, 2, Infinity])).toBeNull();
  expect(trimmedMean([7])).toEqual({ mean: 7, low: null, high: null });
  expect(trimmedMean([])).toBeNull();
});

test('many runs have the interval of the normal distribution', () => {
  const values = Array.from({ length: 402 }, (_, index) => index % 2);
  const { mean, high } = trimmedMean(values)!;
  expect(high! - mean).toBeCloseTo((1.966 * Math.sqrt(402 * (100.5 / 401))) / 400, 4);
});
