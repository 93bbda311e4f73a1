import type { ReplicaResult, Run } from '../../compare/comparison.ts';
import type { CachedRun } from './cached-run.ts';
import type { ComparedRun } from './compared-run.ts';

export type TrainerRun = Run & Pick<ComparedRun, 'loadingSeconds'>;

/** Only complete runs of the trainer are timed, so no curve has a crossing. */
const NO_CROSSING = { seconds: null, earliest: 0, latest: Number.POSITIVE_INFINITY, isNoisy: false };

/** @param samplesPerLength The swarm's samples in one unit of `--lengths`. */
export function trainerRunOf({ manifest, ...run }: CachedRun, samplesPerLength: number): TrainerRun {
  const { peers, training, limits } = manifest;
  const loadingSeconds = run.loadingSeconds ?? 0;
  const replicas = run.replicas.map(
    (replica): ReplicaResult => ({
      ...replica,
      ...NO_CROSSING,
      bytes: null,
      samples: null,
      finalNoise: 0,
      byTime: replica.byTime.filter(({ x }) => x > 0),
    }),
  );
  const samplesPerStep = peers * training.batchSize;
  return {
    ...run,
    replicas,
    steps: limits.samples / samplesPerStep,
    samplesPerStep,
    learningRates: [],
    isCutShort: run.total.seconds + loadingSeconds >= limits.seconds,
    neededLength: run.denseSamples && run.denseSamples / samplesPerLength,
  };
}
