import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { halfBits, halfValue, MAX_HALF, toHalf } from '../../../src/entropy-coding/half.ts';

describe('float16', () => {
  test.each([
    [0, 0],
    [-0, 0x8000],
    [1, 0x3c00],
    [-2, 0xc000],
    [2 ** -24, 1],
    [2 ** -14, 0x0400],
    [MAX_HALF, 0x7bff],
    [1e9, 0x7bff],
    [-1e9, 0xfbff],
    // Ties round to even.
    [1 + 2 ** -11, 0x3c00],
    [1 + 3 * 2 ** -11, 0x3c02],
  ])('%d is %i', (value, bits) => {
    expect(halfBits(value)).toBe(bits);
  });

  test('every finite value round-trips', () => {
    for (let bits = 0; bits < 0x10000; bits++) {
      if ((bits & 0x7c00) !== 0x7c00) expect(halfBits(halfValue(bits))).toBe(bits);
    }
  });

  test('rounding picks the nearest value', () => {
    fc.assert(
      fc.property(fc.float({ min: -65_000, max: 65_000, noNaN: true }), (value) => {
        const near = toHalf(value);
        for (const step of [-1, 1]) {
          const other = halfValue(halfBits(near) + step);
          expect(Math.abs(near - value)).toBeLessThanOrEqual(Math.abs(other - value));
        }
      }),
    );
  });
});
