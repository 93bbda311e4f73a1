import fc from 'fast-check';
import { expect, test } from 'vitest';
import { readGaps, writeGaps } from '../../../src/compute/simd/dead-zone.ts';
import { BitWriter } from '../../../src/entropy-coding/bits.ts';
import { AdaptiveRice, writeRice } from '../../../src/entropy-coding/rice.ts';

/** Clusters with long gaps between them, which take every branch of the code. */
const gapLists = fc
  .array(fc.tuple(fc.integer({ min: 1, max: 3000 }), fc.integer({ min: 0, max: 24 }), fc.nat()), { maxLength: 6 })
  .map((runs) =>
    runs.flatMap(([count, bits, seed]) =>
      Array.from(
        { length: Math.min(count, 2 ** (27 - bits)) },
        (_, k) => (Math.imul(seed + k, 0x9e3779b1) >>> 8) >> (24 - bits),
      ),
    ),
  );

function listOf(gaps: readonly number[], low: number) {
  let next = low;
  const positions = Uint32Array.from(gaps, (gap) => {
    next += gap + 1;
    return next - 1;
  });
  const levels = Int32Array.from(gaps, (gap, k) => ((gap + k) % 3 === 0 ? -1 : 1));
  return { entries: { positions, levels }, range: { low, high: next + 5 } };
}

test('the kernels write and read the adaptive Rice code of the other codecs', () => {
  const property = fc.property(gapLists, fc.nat(1000), fc.nat(7), (gaps, low, headerBits) => {
    const { entries, range } = listOf(gaps, low);
    const [fast, plain] = [new BitWriter(0), new BitWriter(0)];
    for (const writer of [fast, plain]) writer.write(2 ** headerBits - 1, headerBits);
    fast.delegate((partial, write) => writeGaps(entries, range, partial, write));
    const rice = new AdaptiveRice(range.high - range.low, gaps.length);
    for (const [k, gap] of gaps.entries()) {
      writeRice(plain, gap, rice);
      plain.write(entries.levels[k]! >>> 31, 1);
    }
    const payload = plain.finish();
    expect(Buffer.compare(fast.finish(), payload)).toBe(0);
    const read = { positions: new Uint32Array(gaps.length), levels: new Int32Array(gaps.length) };
    expect(Math.ceil(Number(readGaps(payload, headerBits, range, read)) / 8)).toBe(payload.length);
    expect([read.positions.join(), read.levels.join()]).toEqual([entries.positions.join(), entries.levels.join()]);
    if (gaps.length === 0) return;
    expect(readGaps(payload.subarray(0, -1), headerBits, range, read)).toBe('is truncated');
  });
  fc.assert(property);
});
