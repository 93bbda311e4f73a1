import { expect, test } from 'vitest';
import type { ComparedRun } from '../../../../runner/trainer/compare/compared-run.ts';
import { TUNING_RUNS, tunedRate } from '../../../../runner/trainer/compare/tune-learning-rate.ts';
import { system } from './runs.ts';

/** Builds a run with the given time to target or final score. */
function runOf(seconds: number | null, finalScore = 0.95): ComparedRun {
  return { ...system('any', [seconds]).runs[0]!, finalScore };
}

/** Tunes from 0.1, and returns the rates tried and the rate found. */
async function search(runWith: (rate: number) => ComparedRun): Promise<{ tried: number[]; found: number | null }> {
  const tried: number[] = [];
  const found = await tunedRate(0.1, 'accuracy', async (rate) => {
    tried.push(Number(rate.toFixed(4)));
    return runWith(rate);
  });
  return { tried, found };
}

test('keeps halving or doubling while the best rate is the smallest or largest tried', async () => {
  const { tried, found } = await search((rate) => runOf(10 / rate));
  expect(tried).toEqual([0.1, 0.05, 0.2, 0.4, 0.8]);
  expect(tried).toHaveLength(TUNING_RUNS);
  expect(found).toBeCloseTo(0.8);
});

test('bisects once the best rate is bracketed', async () => {
  const { tried, found } = await search((rate) => runOf(1 + Math.abs(Math.log2(rate / 0.13))));
  expect(tried).toEqual([0.1, 0.05, 0.2, 0.1414, 0.1189]);
  expect(found).toBeCloseTo(0.1414);
});

test('prefers runs that reach the target, and otherwise the best final score', async () => {
  const reached = await search((rate) => (rate < 0.06 ? runOf(100, 0.95) : runOf(null, 0.96)));
  expect(reached.found).toBeCloseTo(0.05);
  const missed = await search((rate) => runOf(null, 1 - rate));
  expect(missed.found).toBeCloseTo(0.1 / 16);
});

test('stops if a run is interrupted', async () => {
  expect(await tunedRate(0.1, 'accuracy', async () => null)).toBe(null);
});
