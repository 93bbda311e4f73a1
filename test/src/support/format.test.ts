import { expect, test } from 'vitest';
import { formatBytes, formatScore, formatSeconds } from '../../../src/support/format.ts';

test('durations that round up switch to the next unit', () => {
  const seconds = [0, 9.994, 9.996, 59.94, 59.96, 3599.4, 3599.6, 7199, 360_000];
  const texts = [
    '0.00 s',
    '9.99 s',
    '10.0 s',
    '59.9 s',
    '1 min 0 s',
    '59 min 59 s',
    '1 h 0 min',
    '2 h 0 min',
    '100 h 0 min',
  ];
  expect(seconds.map(formatSeconds)).toEqual(texts);
});

test('sizes have three significant digits and stay below 1,000 of their unit', () => {
  const bytes = [0, 999, 1000, 999_400, 999_600, 1.234e9, 9.999e14];
  expect(bytes.map(formatBytes)).toEqual(['0 B', '999 B', '1 kB', '999 kB', '1 MB', '1.23 GB', '1 PB']);
});

test('scores are formatted according to their metric', () => {
  expect(formatScore(0.975, 'accuracy')).toBe('97.50 %');
  const losses = [1.876, 1.9, 0.0512, 12.345, 45_231, 0, 1.23e12, null];
  expect(losses.map((loss) => formatScore(loss, 'loss'))).toEqual([
    ...['1.88', '1.90', '0.0512', '12.3', '45,200', '0.00', '1.23e+12', '–'],
  ]);
});
