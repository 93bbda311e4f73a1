import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { BitReader, BitWriter } from '../../../src/entropy-coding/bits.ts';
import { codeLengths, HuffmanReader, HuffmanWriter, MAX_CODE_LENGTH } from '../../../src/entropy-coding/huffman.ts';
import { isFailure } from '../../../src/support/errors.ts';

const histograms = fc.array(fc.oneof(fc.nat({ max: 3 }), fc.nat({ max: 1000 }), fc.nat({ max: 1_000_000 })), {
  minLength: 1,
  maxLength: 60,
});

test('symbols round-trip in the number of bits given by their code lengths', async () => {
  const texts = fc
    .integer({ min: 1, max: 200 })
    .chain((size) => fc.tuple(fc.constant(size), fc.array(fc.nat({ max: size - 1 }), { maxLength: 300 })));
  await fc.assert(
    fc.property(texts, ([size, symbols]) => {
      const counts = new Uint32Array(size);
      for (const symbol of symbols) counts[symbol]!++;
      const writer = new BitWriter(8);
      const code = new HuffmanWriter(writer, counts);
      for (const symbol of symbols) code.write(symbol);
      const reader = new BitReader(writer.finish());
      const decoder = new HuffmanReader(reader, size);
      expect(symbols.map(() => decoder.read())).toEqual(symbols);
      reader.finish();
    }),
  );
});

test('code lengths are optimal and within one bit of the entropy', async () => {
  // Compare with the classic algorithm (Huffman, 1952) if none of its lengths exceeds the limit.
  const best = (counts: readonly number[]): number => {
    const queue = counts.filter((count) => count > 0).sort((a, b) => a - b);
    let bits = queue.length === 1 ? queue[0]! : 0;
    while (queue.length > 1) {
      const joined = queue.shift()! + queue.shift()!;
      bits += joined;
      queue.splice(queue.findIndex((each) => each >= joined) >>> 0, 0, joined);
    }
    return bits;
  };
  await fc.assert(
    fc.property(fc.array(fc.nat({ max: 50 }), { minLength: 1, maxLength: 60 }), (counts) => {
      const lengths = codeLengths(Uint32Array.from(counts));
      expect(counts.reduce((sum, count, symbol) => sum + count * lengths[symbol]!, 0)).toBe(best(counts));
    }),
  );
});

test('lengths are bounded and leave no code unused', async () => {
  await fc.assert(
    fc.property(histograms, (counts) => {
      const lengths = codeLengths(Uint32Array.from(counts));
      const used = [...lengths].filter((length) => length > 0);
      expect(used.length).toBe(counts.filter((count) => count > 0).length);
      expect(Math.max(0, ...used)).toBeLessThanOrEqual(MAX_CODE_LENGTH);
      if (used.length > 1) expect(used.reduce((sum, length) => sum + 2 ** -length, 0)).toBe(1);
    }),
  );
  // Fibonacci counts give the deepest trees.
  const fibonacci = [1, 1];
  while (fibonacci.length < 40) fibonacci.push(fibonacci.at(-1)! + fibonacci.at(-2)!);
  expect(Math.max(...codeLengths(Uint32Array.from(fibonacci)))).toBe(MAX_CODE_LENGTH);
});

test('arbitrary input is either rejected or decoded to valid symbols', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 60 }), fc.integer({ min: 1, max: 40 }), (bytes, size) => {
      try {
        const code = new HuffmanReader(new BitReader(bytes), size);
        for (;;) expect(code.read()).toBeLessThan(size);
      } catch (error) {
        if (!isFailure(error, 'MESSAGE_INVALID')) throw error;
      }
    }),
    { numRuns: 1000 },
  );
});
