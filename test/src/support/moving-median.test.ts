import { expect, test } from 'vitest';
import { MovingMedian } from '../../../src/support/moving-median.ts';

test('ignores a single outlier, and follows a lasting change', () => {
  const median = new MovingMedian(3);
  expect(median.value).toBeNull();
  const values = [9, 10, 1e9, 11, 2, 1].map((value) => {
    median.add(value);
    return median.value;
  });
  expect(values).toEqual([9, 10, 10, 11, 11, 2]);
});

test('is full once it has as many values as it keeps', () => {
  const median = new MovingMedian(2);
  const states = [1, 2, 3].map((value) => {
    median.add(value);
    return median.isFull;
  });
  expect(states).toEqual([false, true, true]);
});
