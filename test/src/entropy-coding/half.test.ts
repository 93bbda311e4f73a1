import { expect, test } from 'vitest';
import { MAX_HALF, toHalf } from '../../../src/entropy-coding/half.ts';

test.each([
  [-0, -0],
  [2 ** -24, 2 ** -24],
  [0.1, 0.0999755859375],
  [1e9, MAX_HALF],
  [-1e9, -MAX_HALF],
  // Ties round to even.
  [1 + 2 ** -11, 1],
  [1 + 3 * 2 ** -11, 1 + 2 ** -9],
  // This becomes a tie in float32.
  [1 + 2 ** -11 + 2 ** -40, 1],
])('%d rounds to the float16 %d', (value, rounded) => {
  expect(toHalf(value)).toBe(rounded);
});
