import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { PROBABILITY_SCALE, RangeDecoder, RangeEncoder } from '../../../src/entropy-coding/range-coder.ts';
import { isFailure } from '../../../src/support/errors.ts';

const probability = fc.oneof(
  fc.constantFrom(1, 2, PROBABILITY_SCALE / 2, PROBABILITY_SCALE - 1),
  fc.integer({ min: 1, max: PROBABILITY_SCALE - 1 }),
);
const bits = fc.array(fc.tuple(fc.integer({ min: 0, max: 1 }), probability), { maxLength: 300 });

function encoded(pairs: readonly (readonly [number, number])[]): Uint8Array {
  const encoder = new RangeEncoder();
  for (const [bit, likely] of pairs) encoder.code(bit, likely);
  return encoder.finish();
}

/** Decodes `bytes` to bits, or returns null if the input is rejected. */
function decoded(bytes: Uint8Array, probabilities: readonly number[]): number[] | null {
  try {
    const decoder = new RangeDecoder(bytes);
    const read = probabilities.map((likely) => decoder.code(0, likely));
    decoder.finish();
    return read;
  } catch (error) {
    if (isFailure(error, 'MESSAGE_INVALID')) return null;
    throw error;
  }
}

test('bits round-trip in at most one byte more than their information content', async () => {
  await fc.assert(
    fc.property(bits, (pairs) => {
      const bytes = encoded(pairs);
      expect(
        decoded(
          bytes,
          pairs.map(([, likely]) => likely),
        ),
      ).toEqual(pairs.map(([bit]) => bit));
      const information = pairs.reduce(
        (sum, [bit, likely]) => sum - Math.log2((bit === 1 ? likely : PROBABILITY_SCALE - likely) / PROBABILITY_SCALE),
        0,
      );
      expect(bytes.length).toBeLessThan(1.0001 * (information / 8) + 1.1);
    }),
    { numRuns: 1000 },
  );
});

test('a carry propagates through a long run of bytes', () => {
  // Bits decoded from a long run of ones keep the interval just below a boundary, until the last bit crosses it.
  const row = Uint8Array.of(0x7f, ...Array<number>(100).fill(0xff));
  const likely = Array<number>(800).fill(20_000);
  const decoder = new RangeDecoder(row);
  const read = likely.map((each) => decoder.code(0, each));
  const bytes = encoded(read.map((bit, i) => [bit, likely[i]!]));
  // The carry turned every 0xff byte into zero, and trailing zeros are omitted.
  expect(bytes).toEqual(Uint8Array.of(0x80));
  expect(decoded(bytes, likely)).toEqual(read);
});

test('every accepted input is the canonical encoding', async () => {
  const mutated = fc.tuple(bits, fc.array(fc.nat({ max: 255 }), { maxLength: 6 }), fc.nat());
  let read = 0;
  await fc.assert(
    fc.property(mutated, ([pairs, tail, at]) => {
      const sound = encoded(pairs);
      const bytes = Uint8Array.from([...sound.subarray(0, at % (sound.length + 1)), ...tail]);
      const probabilities = pairs.map(([, likely]) => likely);
      const others = decoded(bytes, probabilities);
      if (others === null) return;
      read++;
      expect(encoded(others.map((bit, i) => [bit, probabilities[i]!]))).toEqual(bytes);
    }),
    { numRuns: 2000 },
  );
  expect(read).toBeGreaterThan(100);
});
