import { expect, test } from 'vitest';
import type { MeasuredSystem } from '../../../runner/compare/comparison.ts';
import { findingsOf } from '../../../runner/compare/findings.ts';
import { reviewOf } from '../../../trainer/compare/review.ts';
import type { TrainerRun } from '../../../trainer/compare/trainer-run.ts';
import { comparisonOf, planOf, runOf, systemOf, TARGET } from '../../runner/compare/comparisons.ts';

const settings = new Map(
  ['one', 'other', 'one machine', 'swarm'].map((name) => [name, { training: { learningRate: 1 } }]),
);

test('the result has the keys that programs read, and counts misses', () => {
  const system = (name: string, times: (number | null)[]) =>
    systemOf(
      name,
      ...times.map((seconds) => ({ ...runOf(seconds), loadingSeconds: 0.5 })),
    ) as unknown as MeasuredSystem<TrainerRun>;
  const conditions = { scenario: 'digits', mode: 'simulated', peers: 4, link: '10mbit', step: null } as const;
  const systems = [system('one', [10, 12, 11, null, 13]), system('other', [null, null])];
  const interval = { low: expect.any(Number), high: expect.any(Number) };
  expect(
    reviewOf(systems, {
      conditions,
      plan: planOf(),
      entries: [],
      target: TARGET,
      untuned: new Map(),
      settings,
    }).json,
  ).toEqual({
    ...conditions,
    seeds: 5,
    systems: [
      {
        name: 'one',
        runs: 5,
        missed: 1,
        timeToTargetSeconds: { mean: 12, ...interval },
        loadingSeconds: { mean: 0.5 },
        bytesToTarget: { mean: 12_000 },
        samplesToTarget: { mean: 12 },
        settings: { training: {} },
        finalScore: { mean: expect.closeTo(1.62) },
      },
      {
        name: 'other',
        runs: 2,
        missed: 2,
        timeToTargetSeconds: null,
        loadingSeconds: { mean: 0.5 },
        bytesToTarget: null,
        samplesToTarget: null,
        settings: { training: {} },
        finalScore: { mean: 3 },
      },
    ],
  });
});

test.each([
  [
    'has diverged',
    true,
    { hasDiverged: true, learningRate: 0.4 },
    null,
    /diverges with seed 1.* --set one-machine:training.learningRate=0.2$/,
  ],
  [
    'has diverged',
    false,
    { hasDiverged: true },
    null,
    /diverges, and its learning rate was not tuned.*run: murmur compare a.ts$/,
  ],
  ['needs far more samples', false, {}, 40, /needs far more samples than a swarm/],
])('one machine that %s (tuned: %s) gives no speed-up', (_, isTuned, run, seconds, verdict) => {
  const tuning = { name: 'one machine', seed: 1, trials: [], best: {}, length: null, withoutEffect: [] };
  const tunings = isTuned ? [{ ...tuning, ranges: { 'training.learningRate': { choices: [0.4] } } }] : [];
  const systems = [{ ...systemOf('one machine', { ...runOf(seconds), ...run }), tunings }, systemOf('swarm', 10)];
  const review = reviewOf(systems as unknown as MeasuredSystem<TrainerRun>[], {
    conditions: { scenario: 'digits', mode: 'simulated', peers: 4, link: null, step: null },
    ...{
      plan: planOf(),
      entries: [],
      target: TARGET,
      untuned: new Map(),
      settings,
    },
  });
  const findings = findingsOf(comparisonOf(systems, review), ['compare', ...(isTuned ? [] : ['--no-tune']), 'a.ts']);
  expect(findings).toMatchObject({ reasons: ['BASELINE_MISTUNED'], rows: [{}, { speedUp: null, speedUpRange: null }] });
  expect(findings.verdict).toMatch(verdict);
  expect(findings.verdict).not.toMatch(/speed-up/);
});
