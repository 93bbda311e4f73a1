import type { EvaluationPoint, RunMetrics } from '../../events/run-metrics.ts';

/** A moment of a run, such as that at which it reached its target. */
export type Milestone = Omit<EvaluationPoint, 'score'>;

/** What a swarm has spent from its first step to a milestone. A value is null if a log that it depends on is missing. */
export interface Cost {
  readonly seconds: number | null;
  readonly samples: number;
  readonly bytes: number | null;
}

/** The definition of the time to target, for every workload and every way to start a run. See docs/concepts/time-to-target.md. */
export function costToReach(
  { clock, peers, missingLogs }: RunMetrics,
  { atMs, swarmSamples, swarmBytesSent }: Milestone,
): Cost {
  const hasAllLogs = missingLogs === 0 && !clock.lacksLogs && !clock.hasPartialLog;
  // The peers without a log may have trained during a pause of the others.
  const hasTime = clock.fromMs !== null && !clock.lacksLogs && !(missingLogs > 0 && clock.hasPausedBefore(atMs));
  // The swarm's own count omits the samples that a restarted peer has repeated, and includes those that it has skipped.
  const hasRestarts = hasAllLogs && peers.some(({ starts }) => starts > 1);
  return {
    seconds: hasTime ? clock.secondsAt(atMs) : null,
    samples: hasRestarts ? Math.round(peers.reduce((sum, { trained }) => sum + trained.at(atMs), 0)) : swarmSamples,
    bytes: hasAllLogs ? swarmBytesSent : null,
  };
}
