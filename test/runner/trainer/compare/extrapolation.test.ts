import { expect, test } from 'vitest';
import type { ComparedRun } from '../../../../runner/trainer/compare/compared-run.ts';
import { RunExtrapolator } from '../../../../runner/trainer/compare/extrapolation.ts';
import type { Scenario } from '../../../../scenarios/define-scenario.ts';
import { simulationSchema } from '../../../../scenarios/simulation.ts';
import { testManifest } from '../../../support/manifest.ts';

const LIMIT_SECONDS = 600;

/** Identifies a run by system, link and seed. */
function place(line: string, seed: number, strategy = 'all-reduce', simulation: object = {}) {
  const manifest = testManifest({ exchange: { strategy }, limits: { seconds: LIMIT_SECONDS } });
  const scenario = { mode: 'simulated', simulation: simulationSchema.parse(simulation) } as Scenario;
  return { scenario, manifest: { ...manifest, seed }, out: `${line}/${strategy}` };
}

/** Builds a run with the given duration that reached or missed its target. */
function run(seed: number, end: number, reached = true): ComparedRun {
  const samples = 1000 * seed;
  return {
    total: { seconds: 0, bytes: null, samples: null },
    replicas: [],
    warnings: [],
    seed,
    seconds: reached ? end : null,
    loadingSeconds: 0,
    bytes: reached ? 50 * samples : null,
    samples: reached ? samples : null,
    finalScore: 0.9,
    samplesPerSecond: samples / end,
    byTime: [0.5, 1].map((share) => ({ x: share * end, y: 0.9 * share })),
    byBytes: [0.5, 1].map((share) => ({ x: 50 * share * samples, y: 0.9 * share })),
  };
}

test('a run is extrapolated with the slowdown measured on another seed', () => {
  const learning = new RunExtrapolator();
  learning.add(place('fast', 1), run(1, 10));
  learning.add(place('fast', 2), run(2, 20));
  expect(learning.follow(place('slow', 2), run(1, 30))).toMatchObject({
    follows: true,
    seed: 2,
    seconds: 60,
    bytes: 100_000,
    samples: 2000,
    byTime: [{ x: 30 }, { x: 60 }],
  });
  expect(learning.follow(place('slow', 3), run(1, 30))).toBeNull();
});

test('an extrapolated run that exceeds the time limit misses its target', () => {
  const learning = new RunExtrapolator();
  learning.add(place('fast', 1), run(1, 10));
  learning.add(place('fast', 2), run(2, 20));
  const missed = { seconds: null, bytes: null, samples: null, finalScore: 0.45, byTime: [{ x: 500 }] };
  expect(learning.follow(place('slow', 2), run(1, 500))).toMatchObject(missed);
});

test('runs that hit the time limit or depend on timing are not extrapolated', () => {
  const learning = new RunExtrapolator();
  learning.add(place('slow', 1), run(1, 30));
  learning.add(place('slow', 2), run(2, LIMIT_SECONDS, false));
  expect(learning.follow(place('fast', 2), run(1, 10))).toBeNull();

  const crash = { faults: [{ kind: 'crash', atMs: 1, peer: 0 }] };
  for (const [strategy, simulation] of [
    ['partial', {}],
    ['all-reduce', crash],
  ] as const) {
    for (const seed of [1, 2]) learning.add(place('slow', seed, strategy, simulation), run(seed, 30));
    expect(learning.follow(place('fast', 2, strategy, simulation), run(1, 10))).toBeNull();
  }
});
