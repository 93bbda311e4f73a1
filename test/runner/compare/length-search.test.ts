import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { type Attempt, candidateLengths, nextLength } from '../../../runner/compare/length-search.ts';

test('whole lengths are distinct round numbers', () => {
  expect(candidateLengths({ shortest: 1, isWhole: true }).slice(0, 12)).toEqual([
    1, 2, 3, 4, 5, 6, 7, 8, 10, 12, 15, 18,
  ]);
  expect(candidateLengths({ shortest: 0.5, isWhole: false }).slice(0, 5)).toEqual([0.56, 0.68, 0.83, 1, 1.2]);
});

test('the search finds the shortest sufficient length from any start, and never tries much more than it needs', async () => {
  const candidates = candidateLengths({ shortest: 32, isWhole: true });
  const length = fc.integer({ min: 1, max: 10_000_000 });
  await fc.assert(
    fc.property(length, length, fc.integer({ min: 1, max: 3 }), (needed, start, stride) => {
      const attempts: Attempt[] = [];
      for (let next: number | null; (next = nextLength(candidates, attempts, { length: start, stride })) !== null;)
        attempts.push({ length: next, meetsTarget: next >= needed });
      const tried = attempts.map((attempt) => attempt.length);
      const shortest = candidates.find((each) => each >= needed)!;
      expect(Math.min(...tried.filter((each) => each >= needed))).toBe(shortest);
      expect(new Set(tried).size).toBe(tried.length);
      expect(Math.max(...tried)).toBeLessThanOrEqual(Math.max(1.3 * start, 2.3 * shortest));
    }),
  );
});
