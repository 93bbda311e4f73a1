import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  areFinite,
  fixedPointValue,
  fixedPointValues,
  isWithin,
  MAX_FIXED_POINT_VALUE,
  MAX_MAGNITUDE,
} from '../../../src/sum/fixed-point.ts';

const anyFloat = fc.float({ noNaN: true, noDefaultInfinity: true });

test('converting an array equals converting each entry', async () => {
  await fc.assert(
    fc.property(fc.array(anyFloat), fc.integer({ min: 0, max: 30 }), (given, bits) => {
      const entries = Float32Array.from([...given, 0.5, -0.5, 1.5, -1.5, 3e38, -3e38]);
      const unit = 2 ** -bits;
      const each = Int32Array.from(entries, (entry) => fixedPointValue(entry, unit));
      expect(fixedPointValues(entries, unit)).toEqual(each);
    }),
  );
});

test('finds a single out-of-bounds value of any size', async () => {
  const within = fc.integer({ min: -(2 ** 28), max: 2 ** 28 });
  const far = fc.oneof(
    fc.integer({ min: 2 ** 28 + 1, max: 2 ** 31 - 1 }),
    fc.integer({ min: -(2 ** 31), max: -(2 ** 28) - 1 }),
  );
  await fc.assert(
    fc.property(fc.array(within), far, fc.constantFrom(MAX_MAGNITUDE, MAX_FIXED_POINT_VALUE), (given, value, bound) => {
      expect(isWithin(Int32Array.from([...given, 2 ** 28, -(2 ** 28)]), bound)).toBe(true);
      expect(isWithin(Int32Array.from([value, ...given]), bound)).toBe(Math.abs(value) <= bound);
    }),
  );
  for (const value of [2 ** 30 + 1, -(2 ** 30) - 1, 2 ** 31 - 1, -(2 ** 31)]) {
    expect(isWithin(Int32Array.of(value), MAX_FIXED_POINT_VALUE)).toBe(false);
  }
  expect(isWithin(Int32Array.of(2 ** 30, -(2 ** 30)), MAX_FIXED_POINT_VALUE)).toBe(true);
});

test('finds a single non-finite entry', async () => {
  await fc.assert(
    fc.property(fc.array(anyFloat), fc.constantFrom(Number.NaN, 1 / 0, -1 / 0), fc.nat(), (given, bad, place) => {
      expect(areFinite(Float32Array.from(given))).toBe(true);
      const at = place % (given.length + 1);
      expect(areFinite(Float32Array.from([...given.slice(0, at), bad, ...given.slice(at)]))).toBe(false);
    }),
  );
});
