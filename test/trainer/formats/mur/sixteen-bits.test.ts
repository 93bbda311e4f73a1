import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { decodeFixed16, encodeFixed16 } from '../../../../trainer/formats/mur/sixteen-bits.ts';

const entries = fc.array(fc.integer({ min: -32_767, max: 32_767 }), { minLength: 256, maxLength: 300 });

test('multiples of a power of two round-trip exactly in half the bytes', async () => {
  await fc.assert(
    fc.property(entries, fc.integer({ min: -110, max: 100 }), (multiples, exponent) => {
      const tensor = Float32Array.from([...multiples, 1], (multiple) => multiple * 2 ** exponent);
      const bytes = encodeFixed16(tensor)!;
      expect(bytes).toHaveLength(1 + 2 * tensor.length);
      expect(decodeFixed16(bytes)).toEqual(tensor);
    }),
  );
});

test('inexact, small and all-zero tensors stay in float32', () => {
  const tensor = new Float32Array(300).fill(2 ** -10);
  expect(encodeFixed16(tensor)).not.toBeNull();
  for (const value of [32, 0.1, 2 ** -140, 3e38]) expect(encodeFixed16(tensor.with(7, value))).toBeNull();
  expect(encodeFixed16(tensor.subarray(0, 200))).toBeNull();
  expect(encodeFixed16(new Float32Array(300))).toBeNull();
});

test('an exponent beyond float32 is rejected', () => {
  const bytes = encodeFixed16(new Float32Array(300).fill(32_000))!;
  bytes[0] = 127;
  expect(() => decodeFixed16(bytes)).toThrow(/NaN or infinity/);
});
