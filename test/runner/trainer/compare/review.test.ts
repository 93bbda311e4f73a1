import { expect, test } from 'vitest';
import type { MeasuredSystem } from '../../../../runner/compare/comparison.ts';
import { reviewOf } from '../../../../runner/trainer/compare/review.ts';
import type { TrainerRun } from '../../../../runner/trainer/compare/trainer-run.ts';
import { planOf, runOf, systemOf, TARGET } from '../../compare/comparisons.ts';

test('the result has the keys that programs read, and counts misses', () => {
  const system = (name: string, times: (number | null)[]) =>
    systemOf(
      name,
      ...times.map((seconds) => ({ ...runOf(seconds), loadingSeconds: 0.5 })),
    ) as unknown as MeasuredSystem<TrainerRun>;
  const conditions = { scenario: 'digits', mode: 'simulated', link: '10mbit', step: null } as const;
  const systems = [system('one', [10, 12, 11, null, 13]), system('other', [null, null])];
  const interval = { low: expect.any(Number), high: expect.any(Number) };
  expect(
    reviewOf(systems, { conditions, plan: planOf(), warnings: [], entries: [], target: TARGET, rates: new Map() }).json,
  ).toEqual({
    ...conditions,
    seeds: 5,
    systems: [
      {
        name: 'one',
        runs: 5,
        missed: 1,
        trainingSeconds: { mean: 12, ...interval },
        timeToTargetSeconds: { mean: 12, ...interval },
        loadingSeconds: { mean: 0.5 },
        bytesToTarget: { mean: 12_000 },
        samplesToTarget: { mean: 12 },
        finalScore: { mean: expect.closeTo(1.62) },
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
        finalScore: { mean: 3 },
      },
    ],
  });
});
