import fc from 'fast-check';
import { expect, test } from 'vitest';
import { roundTo } from '../../../peer/sidecar/rounding.ts';

/** Rounds to `digits` significant bits with ties to even, and to a spacing of at least 2^`minExponent`. */
function reference(value: number, digits: number, minExponent: number): number {
  const spacing = 2 ** Math.max(minExponent, Math.floor(Math.log2(Math.abs(value))) - digits + 1);
  const scaled = value / spacing;
  const isTie = Math.abs(scaled % 1) === 0.5;
  return (isTie ? 2 * Math.round(scaled / 2) : Math.round(scaled)) * spacing;
}

const ties = fc
  .tuple(fc.integer({ min: -4096, max: 4096 }), fc.integer({ min: -30, max: 3 }))
  .map(([n, e]) => n * 2 ** e);

test.each([
  ['bfloat16', 8, -133],
  ['float16', 11, -24],
  ['float32', 24, -149],
] as const)('rounds to the nearest %s, with ties to even', (precision, digits, minExponent) => {
  const property = fc.property(fc.oneof(ties, fc.float({ min: -60_000, max: 60_000, noNaN: true })), (value) => {
    const values = Float32Array.of(1, value).subarray(1);
    roundTo(precision, values);
    expect(values[0]! + 0).toBe(reference(value, digits, minExponent) + 0);
  });
  fc.assert(property, { numRuns: 2000 });
});
