import { exchangeConfigOf } from '../../peer/strategies/exchange-settings.ts';
import { strategyNamed } from '../../peer/strategies/registry.ts';
import type { ReplicaResult, Run } from '../../runner/compare/comparison.ts';
import { shortfallOf } from '../../runner/compare/crossing.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import type { Manifest } from '../manifest.ts';
import type { CachedRun } from './cached-run.ts';
import type { ComparedRun } from './compared-run.ts';

export type TrainerRun = Run & Pick<ComparedRun, 'loadingSeconds' | 'hasDiverged'>;

/** Only complete runs of the trainer are timed, so no curve has a crossing. */
const NO_CROSSING = { seconds: null, earliest: 0, latest: Number.POSITIVE_INFINITY, isNoisy: false };
/** Whole rounds may make a run this much longer than requested before the table shows its true length. */
const MAX_OVERRUN = 1.1;

/** Returns the fewest steps that each peer takes in a run. */
export function roundSteps({ exchange }: Pick<Manifest, 'exchange'>): number {
  return strategyNamed(exchange.strategy).isPlanned ? 1 : exchangeConfigOf(exchange).localSteps;
}

/** @param samplesPerLength The swarm's samples in one unit of `--lengths`. */
export function trainerRunOf(
  { manifest, ...run }: CachedRun,
  samplesPerLength: number,
  target: LoggedTarget,
): TrainerRun {
  const { peers, training, limits } = manifest;
  const loadingSeconds = run.loadingSeconds ?? 0;
  const replicas = run.replicas.map((replica): ReplicaResult => {
    const exceedsSize = (replica.fileBytes ?? 0) > (manifest.target.replicaBytes ?? Number.POSITIVE_INFINITY);
    return {
      ...replica,
      ...NO_CROSSING,
      ...(exceedsSize && { finalScore: null, isTooLarge: shortfallOf(replica.finalScore, target) <= 0 }),
      bytes: null,
      samples: null,
      finalNoise: 0,
      byTime: replica.byTime.filter(({ x }) => x > 0),
    };
  });
  const samplesPerStep = peers * training.batchSize;
  const round = roundSteps(manifest);
  const trained = run.total.samples ?? 0;
  return {
    ...run,
    replicas,
    steps: limits.samples / samplesPerStep,
    samplesPerStep,
    learningRate: training.learningRate,
    learningRates: [],
    isCutShort: limits.seconds !== null && run.total.seconds + loadingSeconds >= limits.seconds,
    isOneRound: round > 1 && limits.samples <= round * samplesPerStep,
    ...(trained > MAX_OVERRUN * limits.samples && {
      trainedLength: Number((trained / samplesPerLength).toPrecision(3)),
    }),
    neededLength: run.denseSamples && run.denseSamples / samplesPerLength,
  };
}
