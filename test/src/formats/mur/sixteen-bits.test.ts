import fc from 'fast-check';
import { expect, test } from 'vitest';
import { fromSixteenBits, inSixteenBits } from '../../../../src/formats/mur/sixteen-bits.ts';

const entries = fc.array(fc.integer({ min: -32_767, max: 32_767 }), { minLength: 256, maxLength: 300 });

test('whole multiples of a power of two take half the bytes, and come back to the bit', () => {
  fc.assert(
    fc.property(entries, fc.integer({ min: -110, max: 100 }), (multiples, exponent) => {
      const tensor = Float32Array.from([...multiples, 1], (multiple) => multiple * 2 ** exponent);
      const bytes = inSixteenBits(tensor)!;
      expect(bytes).toHaveLength(1 + 2 * tensor.length);
      expect(fromSixteenBits(bytes)).toEqual(tensor);
    }),
  );
});

test('others stay in float32: those that lose a bit, that are few, or all zero', () => {
  const tensor = new Float32Array(300).fill(2 ** -10);
  expect(inSixteenBits(tensor)).not.toBeNull();
  for (const value of [32, 0.1, 2 ** -140, 3e38]) expect(inSixteenBits(tensor.with(7, value))).toBeNull();
  expect(inSixteenBits(tensor.subarray(0, 200))).toBeNull();
  expect(inSixteenBits(new Float32Array(300))).toBeNull();
});

test('an exponent beyond float32 is refused', () => {
  const bytes = inSixteenBits(new Float32Array(300).fill(32_000))!;
  bytes[0] = 127;
  expect(() => fromSixteenBits(bytes)).toThrow(/no number/);
});
