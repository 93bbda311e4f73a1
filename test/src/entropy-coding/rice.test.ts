import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { BitReader, BitWriter } from '../../../src/entropy-coding/bits.ts';
import { AdaptiveRice, readRice, writeRice } from '../../../src/entropy-coding/rice.ts';

const written = (gaps: readonly number[], entries: number) => {
  const writer = new BitWriter(0);
  const late = new AdaptiveRice(entries, gaps.length);
  for (const gap of gaps) writeRice(writer, gap, late);
  return writer.finish();
};

test('the parameter follows the density, then the gaps', () => {
  const parameters = [1, 0.6, 0.1, 0.05, 0.01, 0.001, 0.0001].map(
    (density) => new AdaptiveRice(1e6, 1e6 * density).parameter,
  );
  expect(parameters).toEqual([0, 0, 3, 4, 6, 9, 13]);
  const late = new AdaptiveRice(1e6, 1e4);
  for (let i = 0; i < 400; i++) late.add(1);
  expect(late.parameter).toBe(0);
  for (let i = 0; i < 400; i++) late.add(2 ** 32 - 1);
  expect(late.parameter).toBe(23);
});

test('gaps are read as written', async () => {
  const gap = fc.oneof(fc.nat({ max: 20 }), fc.nat({ max: 100_000 }), fc.nat({ max: 2 ** 32 - 1 }));
  await fc.assert(
    fc.property(fc.array(gap, { minLength: 1, maxLength: 50 }), fc.nat({ max: 2 ** 24 }), (gaps, others) => {
      const entries = gaps.length + others;
      const bounded = gaps.map((each) => each % (16 * (others + 1)));
      const reader = new BitReader(written(bounded, entries));
      const late = new AdaptiveRice(entries, gaps.length);
      for (const each of bounded) expect(readRice(reader, late, each)).toBe(each);
    }),
  );
});

test('clustered gaps take fewer bits than with any fixed parameter', () => {
  const gaps = Array.from({ length: 1000 }, (_, i) => (i % 400 < 200 ? 1 : 100));
  const withOne = (parameter: number) => gaps.reduce((bits, gap) => bits + (gap >>> parameter) + 1 + parameter, 0) / 8;
  expect(written(gaps, 51_500).length).toBeLessThan(
    0.85 * Math.min(...Array.from({ length: 10 }, (_, k) => withOne(k))),
  );
});

test('a gap beyond its bound is rejected', () => {
  const bytes = written([77], 78);
  expect(() => readRice(new BitReader(bytes), new AdaptiveRice(78, 1), 76)).toThrow(/out of range/);
});

test('a long gap behind a dense group takes a few bytes', () => {
  const gaps = [...new Array<number>(1000).fill(0), 8_000_000, ...new Array<number>(1000).fill(0)];
  expect(written(gaps, 8_002_001).length).toBeLessThan(400);
});

test('a gap has only one valid encoding', () => {
  const writer = new BitWriter(0);
  writer.writeUnary(24);
  writer.writeLong(5, 32);
  expect(() => readRice(new BitReader(writer.finish()), new AdaptiveRice(100, 50), 50)).toThrow(/short gap/);
});
