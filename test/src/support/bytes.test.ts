import { expect, test } from 'vitest';
import { sameBits } from '../../../src/support/bytes.ts';

test('sameBits compares arrays bit for bit', () => {
  const entries = Float32Array.of(1, 0, Number.NaN);
  expect(sameBits(entries, entries.slice())).toBe(true);
  expect(sameBits(entries.subarray(1), entries.slice(1))).toBe(true);
  expect(sameBits(entries, Float32Array.of(1, -0, Number.NaN))).toBe(false);
  expect(sameBits(entries, entries.subarray(1))).toBe(false);
  expect(sameBits(new Uint8Array(entries.buffer), new Uint8Array(entries.buffer.slice(0)))).toBe(true);
});
