import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { BitWriter } from '../../../src/entropy-coding/bits.ts';
import { AdaptiveRice, writeRice } from '../../../src/entropy-coding/rice.ts';
import { readGaps, writeGaps } from '../../../src/kernels/dead-zone.ts';
import { withBuild } from '../../../src/kernels/workspace.ts';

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

function listOf(gaps: readonly number[], low: number, hasSigns: boolean) {
  let next = low;
  const positions = Uint32Array.from(gaps, (gap) => {
    next += gap + 1;
    return next - 1;
  });
  const levels = Int32Array.from(gaps, (gap, k) =>
    hasSigns ? [-1, 1, 1][(gap + k) % 3]! : 2 + ((2 ** 20 - 2) >> (k % 21)),
  );
  return { entries: { positions, levels }, range: { low, high: next + 5, hasSigns } };
}

test.each(['avx512', 'avx2', 'wasm'] as const)(
  'the %s kernels have the adaptive Rice code of the other codecs',
  (build) => {
    const property = fc.property(gapLists, fc.nat(1000), fc.nat(7), fc.boolean(), (gaps, low, headerBits, hasSigns) => {
      const { entries, range } = listOf(gaps, low, hasSigns);
      const [fast, plain] = [new BitWriter(0), new BitWriter(0)];
      for (const writer of [fast, plain]) writer.write(2 ** headerBits - 1, headerBits);
      fast.delegate((partial, write) => writeGaps(entries, range, partial, write));
      const rice = new AdaptiveRice(range.high - range.low, gaps.length);
      for (const [k, gap] of gaps.entries()) {
        writeRice(plain, gap, rice);
        const excess = entries.levels[k]! - 1;
        const bits = 31 - Math.clz32(excess);
        if (hasSigns) plain.write(Number(excess < 0), 1);
        else {
          plain.writeUnary(bits);
          plain.write(excess - 2 ** bits, bits);
        }
      }
      const payload = plain.finish();
      expect(Buffer.compare(fast.finish(), payload)).toBe(0);
      const read = { positions: new Uint32Array(gaps.length), levels: new Int32Array(gaps.length) };
      expect(Math.ceil(Number(readGaps(payload, headerBits, range, read)) / 8)).toBe(payload.length);
      expect([read.positions.join(), read.levels.join()]).toEqual([entries.positions.join(), entries.levels.join()]);
      if (gaps.length === 0) return;
      expect(readGaps(payload.subarray(0, -1), headerBits, range, read)).toBe('is truncated');
    });
    return withBuild(build, () => fc.assert(property));
  },
);

test('the native reader treats arbitrary bytes as the sandboxed one does, and writes only to its list', () => {
  const bytes = fc.array(fc.oneof(fc.constant(0), fc.nat(255)), { maxLength: 60 });
  const property = fc.property(
    bytes,
    fc.nat(20),
    fc.nat(2 ** 30),
    fc.boolean(),
    async (code, count, room, hasSigns) => {
      const read = () => {
        const [positions, levels] = [new Uint32Array(count + 1), new Int32Array(count + 1)];
        const list = { positions: positions.subarray(0, count), levels };
        const end = readGaps(Uint8Array.from(code), 0, { low: 0, high: count + room, hasSigns }, list);
        expect([positions[count], levels[count]]).toEqual([0, 0]);
        return typeof end === 'string' ? end : [end, list];
      };
      expect(read()).toEqual(await withBuild('wasm', read));
    },
  );
  return fc.assert(property, { numRuns: 1000 });
});
