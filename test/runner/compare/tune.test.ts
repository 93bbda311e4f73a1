import { expect, test } from 'vitest';
import type { ComparedRun } from '../../../runner/compare/compared-run.ts';
import { TUNING_RUNS, tunedRate } from '../../../runner/compare/tune.ts';
import { system } from './runs.ts';

/** A run that gets to the target in so many seconds, or ends with such a score. */
function runOf(seconds: number | null, finalScore = 0.95): ComparedRun {
  return { ...system('any', [seconds]).runs[0]!, finalScore };
}

/** The rates that are tried from 0.1 on, and the one that is found. */
async function search(runWith: (rate: number) => ComparedRun): Promise<{ tried: number[]; found: number | null }> {
  const tried: number[] = [];
  const found = await tunedRate(0.1, 'accuracy', async (rate) => {
    tried.push(Number(rate.toFixed(4)));
    return runWith(rate);
  });
  return { tried, found };
}

test('goes on in steps of two while the best lies at an end', async () => {
  const { tried, found } = await search((rate) => runOf(10 / rate));
  expect(tried).toEqual([0.1, 0.05, 0.2, 0.4, 0.8]);
  expect(tried).toHaveLength(TUNING_RUNS);
  expect(found).toBeCloseTo(0.8);
});

test('looks more closely once the best lies between two others', async () => {
  const { tried, found } = await search((rate) => runOf(1 + Math.abs(Math.log2(rate / 0.13))));
  expect(tried).toEqual([0.1, 0.05, 0.2, 0.1414, 0.1189]);
  expect(found).toBeCloseTo(0.1414);
});

test('whoever reaches the target is better than who does not, and of those who miss it the best at the end', async () => {
  const reached = await search((rate) => (rate < 0.06 ? runOf(100, 0.95) : runOf(null, 0.96)));
  expect(reached.found).toBeCloseTo(0.05);
  const missed = await search((rate) => runOf(null, 1 - rate));
  expect(missed.found).toBeCloseTo(0.1 / 16);
});

test('ends where a run was interrupted', async () => {
  expect(await tunedRate(0.1, 'accuracy', async () => null)).toBe(null);
});
