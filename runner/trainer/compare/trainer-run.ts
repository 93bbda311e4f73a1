import type { LoggedTarget } from '../../../scenarios/script-scenario.ts';
import { Schedule } from '../../../trainer/learner/learning-rate.ts';
import type { ReplicaResult, Run } from '../../compare/comparison.ts';
import { shortfallOf } from '../../compare/crossing.ts';
import type { CachedRun } from './cached-run.ts';
import { type ComparedRun, trainingSecondsOf } from './compared-run.ts';

const SCHEDULE_POINTS = 200;

export type TrainerRun = Run & Pick<ComparedRun, 'loadingSeconds' | 'follows'>;

/** The peers have confirmed the target on the whole test set, so only the gap between evaluations is uncertain. */
export function trainerRunOf({ manifest, ...run }: CachedRun, target: LoggedTarget): TrainerRun {
  const byTime = run.byTime.map(({ x, y }) => ({ x: x - (run.loadingSeconds ?? 0), y })).filter(({ x }) => x > 0);
  const kinds =
    run.replicas.length > 1
      ? run.replicas
      : [{ replica: run.replicas[0]?.replica ?? null, finalScore: run.finalScore }];
  const replicas = kinds.map(({ replica, finalScore }): ReplicaResult => {
    const seconds = kinds.length === 1 || shortfallOf(finalScore, target) <= 0 ? trainingSecondsOf(run) : null;
    // The scores of a replica may meet the target before its compression has finished.
    const isMiss = (score: number) => replica !== null || shortfallOf(score, target) > 0;
    const before = byTime.findLast(({ x, y }) => seconds === null || (x < seconds && isMiss(y)));
    return {
      replica,
      seconds,
      earliest: before?.x ?? 0,
      latest: seconds ?? Number.POSITIVE_INFINITY,
      isNoisy: false,
      bytes: seconds === null ? null : run.bytes,
      samples: seconds === null ? null : run.samples,
      finalScore,
      finalNoise: 0,
      byTime,
      byBytes: run.byBytes,
    };
  });
  const samplesPerStep = manifest.peers * manifest.training.batchSize;
  const steps = manifest.limits.samples / samplesPerStep;
  const schedule = new Schedule(manifest);
  const learningRates = Array.from({ length: SCHEDULE_POINTS }, (_, index) => {
    const x = (steps * index) / SCHEDULE_POINTS;
    return { x, y: schedule.rate(x * samplesPerStep) };
  });
  return { ...run, replicas, steps, samplesPerStep, learningRates };
}
