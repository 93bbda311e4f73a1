import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { logOf, NAT, probabilityOf } from '../../../src/entropy-coding/logistic.ts';
import { PROBABILITY_SCALE } from '../../../src/entropy-coding/range-coder.ts';

test('logarithms are accurate to within one unit over the whole input range', () => {
  let worst = 0;
  for (let value = 1; value < 2 ** 31; value += 1 + Math.floor(value / 700)) {
    worst = Math.max(worst, Math.abs(logOf(value) - NAT * Math.log(value)));
  }
  expect(worst).toBeLessThan(1.5);
});

test('log-odds convert to probabilities strictly between 0 and 1', () => {
  for (let odds = -2000; odds <= 2000; odds += 7) {
    expect(Math.abs(probabilityOf(odds) - PROBABILITY_SCALE / (1 + Math.exp(-odds / NAT)))).toBeLessThan(0.6);
  }
  expect([-(2 ** 31), -3000, 3000, 2 ** 31].map(probabilityOf)).toEqual([
    1,
    1,
    PROBABILITY_SCALE - 1,
    PROBABILITY_SCALE - 1,
  ]);
});

test('the tables are the same on every machine', () => {
  const values = Array.from({ length: 6000 }, (_, i) => [probabilityOf(i - 3000), logOf(1024 + i)]).flat();
  const digest = createHash('sha256').update(Int32Array.from(values)).digest('hex').slice(0, 16);
  expect(digest).toBe('69973a596bc611de');
});
