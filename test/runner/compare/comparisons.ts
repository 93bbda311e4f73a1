import type {
  Comparison,
  MeasuredSystem,
  ReplicaResult,
  Run,
  SweepPoint,
  Trial,
  TrialPlan,
} from '../../../runner/compare/comparison.ts';

export const TARGET = { metric: 'loss', value: 2, better: 'lower' } as const;
const RUN_SECONDS = 50;

/** A run of 50 steps of one second, with a score after each. It has missed the target if `seconds` is null. */
export function runOf(
  seconds: number | null,
  replica: Partial<ReplicaResult> = {},
  run: Partial<Run & Trial> = {},
): Run & Trial {
  const scoreAt = (x: number) => (seconds === null ? 3 : 2 + (seconds - x) / 100);
  const byTime = Array.from({ length: RUN_SECONDS }, (_, index) => ({ x: index + 1, y: scoreAt(index + 1) }));
  const result: ReplicaResult = {
    ...{ replica: null, seconds, isNoisy: false, finalScore: scoreAt(RUN_SECONDS), finalNoise: 0, fileBytes: null },
    ...{ earliest: seconds === null ? RUN_SECONDS : 0.98 * seconds, latest: seconds ?? Number.POSITIVE_INFINITY },
    ...{ bytes: seconds && 1000 * seconds, samples: seconds, byTime, byBytes: byTime },
    ...replica,
  };
  return {
    ...{
      folder: 'runs/toy',
      seed: 1,
      length: null,
      replicas: [result],
      total: { seconds: RUN_SECONDS, bytes: 50_000, samples: RUN_SECONDS },
    },
    ...{
      steps: RUN_SECONDS,
      learningRates: [],
      samplesPerStep: 1,
      samplesPerSecond: 1,
      warningMessages: [],
      tookMs: 0,
    },
    ...run,
  };
}

export function pointOf(name: string): SweepPoint {
  return { series: name, peers: name === 'one machine' ? 1 : 16, linkMbits: null, stepMs: null };
}

/** Each seed is a time to target, a run, or the runs of several lengths. */
export function systemOf(name: string, ...seeds: (number | null | (Run & Trial) | (Run & Trial)[])[]): MeasuredSystem {
  const runsOf = (seed: (typeof seeds)[number]) =>
    [seed === null || typeof seed === 'number' ? runOf(seed) : seed].flat();
  return {
    name,
    isBaseline: name === 'one machine',
    point: pointOf(name),
    firstRuns: [],
    tunings: [],
    seeds: seeds.map((seed, index) => runsOf(seed).map((run) => ({ ...run, seed: index + 1 }))),
  };
}

export function planOf(plan: Partial<TrialPlan> = {}): TrialPlan {
  return { seeds: 1, lengths: [], maxMinutes: 30, refines: false, skipsHopeless: false, ...plan };
}

export function comparisonOf(systems: readonly MeasuredSystem[], rest: Partial<Comparison> = {}): Comparison {
  return {
    ...{
      name: 'toy',
      firstSeed: 1,
      title: 'toy',
      target: TARGET,
      unit: 'steps',
      lengthUnit: null,
      plan: planOf(),
      isOutOfTime: false,
      systems,
    },
    ...{ doubts: [], warnings: [], notes: [], json: {} },
    ...rest,
  };
}
