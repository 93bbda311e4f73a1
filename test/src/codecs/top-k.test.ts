import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { nthLargest, TopKSelector } from '../../../src/codecs/top-k.ts';
import { seededRandom } from '../../../src/support/random.ts';

const random = seededRandom('selection');

/** Returns `size` heavy-tailed values, of which a fraction `zeros` are exactly zero. */
function heavyTailed(size: number, zeros: number, seed: number): Float32Array {
  const draw = seededRandom(seed);
  return new Float32Array(size).map(() => (draw.uniform() < zeros ? 0 : draw.normal() ** 3));
}

function competitors(residual: Float32Array, low: number, high: number, mask: Uint8Array | null): number[] {
  const positions = Array.from({ length: high - low }, (_, i) => low + i);
  return positions.filter((i) => Math.abs(residual[i]!) > 0 && mask?.[i] !== 0);
}

describe('a top-k selection', () => {
  const cases = fc.record({
    size: fc.oneof(fc.integer({ min: 1, max: 300 }), fc.integer({ min: 4000, max: 30_000 })),
    zeros: fc.constantFrom(0, 0.5, 0.99, 1),
    density: fc.oneof(fc.double({ min: 0, max: 1, noNaN: true }), fc.constantFrom(0, 0.001, 0.01, 0.1, 1)),
    from: fc.double({ min: 0, max: 0.5, noNaN: true }),
    masked: fc.boolean(),
    levels: fc.constantFrom(0, 1, 3),
    seed: fc.nat(),
  });

  test('is ascending, in range, large enough, and contains the largest entries', async () => {
    await fc.assert(
      fc.property(cases, ({ size, zeros, density, from, masked, levels, seed }) => {
        const residual = heavyTailed(size, zeros, seed);
        // Using few distinct values produces ties, especially at the threshold.
        if (levels > 0)
          residual.forEach((x, i) => (residual[i] = Math.sign(x) * Math.min(levels, Math.ceil(Math.abs(x)))));
        const mask = masked ? new Uint8Array(size).map((_, i) => (i % 3 === 0 ? 1 : 0)) : null;
        const range = { low: Math.floor(from * size), high: size };
        const wanted = Math.round(density * (range.high - range.low));
        const selected = new TopKSelector(size).select(residual, range, wanted, random.fork(seed), mask);

        const competing = competitors(residual, range.low, range.high, mask);
        const allowed = new Set(competing);
        expect(selected.every((position) => allowed.has(position))).toBe(true);
        expect(selected.every((position, i) => i === 0 || position > selected[i - 1]!)).toBe(true);
        expect(selected.length).toBeLessThanOrEqual(wanted);
        if (competing.length <= wanted) expect(selected.length).toBe(competing.length);
        else expect(selected.length).toBeGreaterThanOrEqual(0.8 * wanted);

        // No selected entry is smaller than an omitted one, so the result is an exact top-k for its size.
        const exact = competing.map((i) => Math.abs(residual[i]!)).sort((a, b) => b - a);
        const chosen = [...selected].map((i) => Math.abs(residual[i]!)).sort((a, b) => b - a);
        expect(chosen).toEqual(exact.slice(0, chosen.length));
      }),
      { numRuns: 300 },
    );
  });
});

test('a sampled threshold keeps at least the energy of an exact top-0.8k', () => {
  const size = 266_610;
  const residual = heavyTailed(size, 0.2, 5);
  const squares = residual.map((x) => x * x).sort();
  const selector = new TopKSelector(size);
  for (const density of [0.001, 0.01, 0.04, 0.25]) {
    const wanted = Math.round(density * size);
    for (let round = 0; round < 20; round++) {
      const selected = selector.select(residual, { low: 0, high: size }, wanted, random, null);
      const kept = selected.reduce((sum, i) => sum + residual[i]! ** 2, 0);
      const least = squares.subarray(size - Math.ceil(0.8 * wanted)).reduce((sum, x) => sum + x, 0);
      // Squares are rounded to float32 above.
      expect(kept).toBeGreaterThan(least * (1 - 1e-6));
      expect(selected.length).toBeGreaterThanOrEqual(0.8 * wanted);
      expect(selected.length).toBeLessThanOrEqual(wanted);
    }
  }
});

test('values that a strided sample misses are found nevertheless', () => {
  const size = 50_000;
  const residual = new Float32Array(size);
  // A block that few samples fall into.
  for (let i = 40_000; i < 40_012; i++) residual[i] = -1;
  const selected = new TopKSelector(size).select(residual, { low: 0, high: size }, 500, random, null);
  expect([...selected]).toEqual(Array.from({ length: 12 }, (_, i) => 40_000 + i));
});

test('selects all eligible entries if there are only k, regardless of the sample', () => {
  const size = 20_000;
  const draw = seededRandom('all');
  const residual = new Float32Array(size);
  for (let i = 0; i < 1000; i++) residual[draw.below(size)] = draw.normal();
  const competing = competitors(residual, 0, size, null);
  const selector = new TopKSelector(size);
  for (let round = 0; round < 100; round++) {
    const selected = selector.select(residual, { low: 0, high: size }, competing.length, draw, null);
    expect([...selected]).toEqual(competing);
  }
});

test('zeros, NaN and masked entries are never selected', () => {
  const residual = Float32Array.of(0, -0, Number.NaN, 3, -2, 1);
  const selector = new TopKSelector(6);
  const all = { low: 0, high: 6 };
  expect([...selector.select(residual, all, 6, random, null)]).toEqual([3, 4, 5]);
  expect([...selector.select(residual, all, 2, random, null)]).toEqual([3, 4]);
  expect([...selector.select(residual, all, 2, random, Uint8Array.of(1, 1, 1, 0, 1, 1))]).toEqual([4, 5]);
  expect([...selector.select(residual, all, 0, random, null)]).toEqual([]);
});

test('ties at the threshold are capped', () => {
  const size = 20_000;
  const residual = new Float32Array(size).fill(0.5);
  const selected = new TopKSelector(size).select(residual, { low: 0, high: size }, 200, random, null);
  expect(selected.length).toBe(200);
});

test('the same seed gives the same selection', () => {
  const residual = heavyTailed(60_000, 0, 9);
  const select = () => [
    ...new TopKSelector(60_000).select(residual, { low: 5, high: 60_000 }, 600, seededRandom(1), null),
  ];
  expect(select()).toEqual(select());
});

test('a range longer than the buffer throws', () => {
  expect(() => new TopKSelector(3).select(new Float32Array(4), { low: 0, high: 4 }, 1, random, null)).toThrow(
    RangeError,
  );
});

test('quickselect agrees with sorting', async () => {
  const values = fc.array(fc.oneof(fc.float({ noNaN: true, min: 0 }), fc.constantFrom(0, 1)), { minLength: 1 });
  await fc.assert(
    fc.property(values, fc.nat(), (list, seed) => {
      const sorted = Float32Array.from(list).sort().reverse();
      const rank = 1 + (seed % list.length);
      expect(nthLargest(Float32Array.from(list), list.length, rank)).toBe(sorted[rank - 1]);
    }),
  );
});
