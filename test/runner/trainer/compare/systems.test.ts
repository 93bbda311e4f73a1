import { describe, expect, test } from 'vitest';
import { comparisonJson, verdict } from '../../../../runner/trainer/compare/systems.ts';
import { comparisonOf, system } from './runs.ts';

describe('the verdict', () => {
  test.each([
    [
      'a winner, with its speedup and interval',
      [system('slow', [20, 22, 18, 21, 19]), system('fast', [10, 11, 9, 10.4, 9.6])],
      /^fast won: it reached accuracy 95.00 % 2.0\d times as fast as slow \(95 % interval (1.9|2.0)\d to 2.\d\d\).$/,
    ],
    [
      'no winner if the interval includes 1',
      [system('one', [10, 20, 10, 20, 11]), system('other', [20, 10, 21, 10, 11])],
      /^one reached .* times as fast as other, but the difference is not significant \(95 % interval 0.\d\d to \d+.\d\d\).$/,
    ],
    ['too few runs', [system('one', [10.5]), system('other', [20.5])], /2.00 times as fast .* so few runs .* chance/],
    [
      'the only system that reached the target',
      [system('one', [10, 11]), system('other', [20, null])],
      /^Only one reached/,
    ],
    ['no system if none reached the target', [system('one', [null]), system('other', [null])], /^No system reached/],
    ['a single system', [system('one', [10, 11])], /No other system was compared/],
  ])('names %s', (_, systems, text) => {
    expect(verdict(comparisonOf(...systems))).toMatch(text);
  });
});

test('a system that loads slowly still wins if it trains faster', () => {
  const heavy = system('heavy', [30]);
  const runs = heavy.runs.map((run) => ({ ...run, loadingSeconds: 25 }));
  expect(verdict(comparisonOf(system('light', [10.5]), { ...heavy, runs }))).toMatch(/^heavy .* 2.00 times as fast/);
});

test('the result has the keys that programs read, and counts misses', () => {
  const json = comparisonJson(comparisonOf(system('one', [10, 12, 11, null, 13]), system('other', [null, null])));
  expect(json).toEqual({
    scenario: 'digits',
    mode: 'simulated',
    link: '10mbit',
    step: null,
    seeds: 5,
    systems: [
      {
        name: 'one',
        runs: 5,
        missed: 1,
        trainingSeconds: { mean: 11.5, low: expect.any(Number), high: expect.any(Number) },
        timeToTargetSeconds: { mean: 12, low: expect.any(Number), high: expect.any(Number) },
        loadingSeconds: { mean: 0.5 },
        bytesToTarget: { mean: 12_000 },
        samplesToTarget: { mean: 1200 },
        finalScore: { mean: expect.closeTo(0.95) },
      },
      {
        name: 'other',
        runs: 2,
        missed: 2,
        trainingSeconds: null,
        timeToTargetSeconds: null,
        loadingSeconds: { mean: 0.5 },
        bytesToTarget: null,
        samplesToTarget: null,
        finalScore: { mean: expect.closeTo(0.9) },
      },
    ],
  });
});

test('the confidence interval of a time is never negative', () => {
  const [{ timeToTargetSeconds }] = comparisonJson(comparisonOf(system('one', [21, 27]))).systems as [never];
  expect(timeToTargetSeconds).toEqual({ mean: 24, low: 0, high: expect.closeTo(24 + 12.706 * 3) });
});
