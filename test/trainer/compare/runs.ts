import type { ComparedRun } from '../../../trainer/compare/compared-run.ts';

/** Builds a system from the times of its runs. Null is a run that missed the target. */
export function system(name: string, times: readonly (number | null)[]) {
  const runs = times.map((seconds, index): ComparedRun => {
    const reached = seconds !== null;
    return {
      total: { seconds: 0, bytes: null, samples: null },
      replicas: [],
      warningMessages: [],
      tookMs: 0,
      denseSamples: null,
      seed: index + 1,
      seconds,
      loadingSeconds: 0.5,
      bytes: reached ? 1000 * seconds : null,
      samples: reached ? 100 * seconds : null,
      finalScore: reached ? 0.95 : 0.9,
      samplesPerSecond: 100,
    };
  });
  return { name, rate: null, runs };
}
