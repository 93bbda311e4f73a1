import type { ComparedRun } from '../../../../runner/trainer/compare/compared-run.ts';

/** Builds a system from the times of its runs. Null is a run that missed the target. */
export function system(name: string, times: readonly (number | null)[]) {
  const runs = times.map((seconds, index): ComparedRun => {
    const reached = seconds !== null;
    return {
      total: { seconds: 0, bytes: null, samples: null },
      replicas: [],
      warnings: [],
      seed: index + 1,
      seconds,
      loadingSeconds: 0.5,
      bytes: reached ? 1000 * seconds : null,
      samples: reached ? 100 * seconds : null,
      finalScore: reached ? 0.95 : 0.9,
      samplesPerSecond: 100,
      byTime: [1, 2, 3].map((x) => ({ x, y: 0.3 * x })),
      byBytes: [1, 2, 3].map((x) => ({ x: 1000 * x, y: 0.3 * x })),
    };
  });
  return { name, rate: null, runs };
}
