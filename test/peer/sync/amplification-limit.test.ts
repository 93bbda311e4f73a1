import { expect, test } from 'vitest';
import { AmplificationLimit } from '../../../peer/sync/amplification-limit.ts';

test('a weight is unchanged until an amplified update is rejected', () => {
  const limit = new AmplificationLimit();
  expect(limit.apply(0.5)).toBe(0.5);
  expect(limit.backOff()).toBe(false);
  limit.recover();
  expect(limit.apply(12)).toBe(12);
});

test('rejections are excused only until the weight is 1, from where it recovers slowly', () => {
  const limit = new AmplificationLimit();
  const rounds = Array.from({ length: 4 }, () => [limit.apply(3), limit.backOff()]);
  expect(rounds).toEqual([
    [3, true],
    [1.5, true],
    [1, false],
    [1, false],
  ]);
  for (let pass = 0; pass < 64; pass++) limit.recover();
  expect(limit.apply(3)).toBeCloseTo(2);
});
