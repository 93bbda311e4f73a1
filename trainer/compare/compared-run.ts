import * as z from 'zod';
import type { EvaluationPoint } from '../../runner/events/run-metrics.ts';
import { overPeers, sum } from '../../runner/results/report/over-peers.ts';
import { scoresOf } from '../../runner/results/report/score-curves.ts';
import { representativePeers, spread } from '../../runner/results/summary/summary.ts';
import type { Manifest } from '../manifest.ts';
import type { ScenarioOutcome } from '../run/run-scenario.ts';
import type { SentBy } from './peer-hosts.ts';

const measured = z.number().nullable();
const curve = z.array(z.strictObject({ x: z.number(), y: z.number() }));

export const comparedRunSchema = z.object({
  seed: z.number(),
  tookMs: z.number(),
  /** The time to target, or null if it was missed. */
  seconds: measured,
  /** The time before the first step, which `seconds` excludes. */
  loadingSeconds: measured,
  bytes: measured,
  /** The samples after which the dense weights met the target. */
  denseSamples: measured,
  /** The median score across peers, in the target's metric. */
  finalScore: measured,
  samplesPerSecond: measured,
  /** See `Run`. */
  total: z.object({ seconds: z.number(), bytes: measured, samples: measured }),
  /** The median results of each kind of replica. A model that has not got its compression has no final score. */
  replicas: z.array(
    z.object({
      replica: z.string().nullable(),
      finalScore: measured,
      fileBytes: measured,
      byTime: curve,
      byBytes: curve,
    }),
  ),
  hasDiverged: z.boolean().optional(),
  warningMessages: z.array(z.object({ code: z.string(), message: z.string() })),
});

/** The results of one run in a comparison. */
export type ComparedRun = z.output<typeof comparedRunSchema>;

/** The measurements of a run, without its identity. */
export type Measures = Omit<ComparedRun, 'seed' | 'tookMs'>;

/** @param sentBy the byte counter of the network interfaces, or null to use the peers' own counts */
export function measuresOf(outcome: ScenarioOutcome, manifest: Manifest, sentBy: SentBy | null): Measures {
  const { summary, metrics } = outcome;
  const startedAtMs = metrics.startedAtMs!;
  const { timeToTargetSeconds: seconds } = summary;
  const endMs = metrics.finishedAtMs ?? metrics.clock.toMs ?? startedAtMs;
  return {
    seconds,
    loadingSeconds: summary.startupSeconds,
    bytes: sentBy === null || seconds === null ? summary.bytes.sentToTarget : sentBy(metrics.converged!.atMs),
    denseSamples: metrics.denseConverged?.swarmSamples ?? summary.samplesToTarget,
    finalScore: summary.finalScore?.median ?? null,
    samplesPerSecond: summary.samplesPerSecond,
    total: {
      seconds: Math.max(0, endMs - (metrics.loadedAtMs ?? startedAtMs)) / 1000,
      bytes: sentBy?.(endMs) ?? summary.bytes.wireSent,
      samples: sum(summary.peers.map(({ samples }) => samples ?? 0)),
    },
    replicas: replicaResults(outcome, manifest),
    hasDiverged: outcome.ending.kind === 'failed',
    warningMessages: [...summary.warningMessages],
  };
}

function replicaResults({ summary, metrics }: ScenarioOutcome, { target }: Manifest): Measures['replicas'] {
  const median = (values: readonly number[]) => spread(values)?.median ?? null;
  const kinds = summary.peers.map(({ replica = null }) => replica);
  const saved = representativePeers(summary.peers).filter(
    ({ ending, isCompressed }) => ending === 'finished' && isCompressed !== false,
  );
  return [...new Set(kinds)].map((kind) => {
    const peers = saved.filter(({ replica = null }) => replica === kind);
    const curveOf = (xOf: (point: EvaluationPoint) => number) =>
      overPeers(
        scoresOf(metrics, xOf).filter((_, index) => kinds[index] === kind),
        (values) => median(values)!,
      );
    return {
      replica: kind,
      finalScore: median(peers.flatMap((peer) => peer[target.metric] ?? [])),
      fileBytes: median(peers.flatMap(({ replicaBytes }) => replicaBytes ?? [])),
      byTime: curveOf(({ atMs }) => metrics.clock.secondsAt(atMs)),
      byBytes: curveOf(({ swarmBytesSent }) => swarmBytesSent),
    };
  });
}
