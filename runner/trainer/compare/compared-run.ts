import * as z from 'zod';
import { budgetOf, describeBudget } from '../../../trainer/compression/model/budget.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { sum } from '../../report/over-peers.ts';
import { medianScores } from '../../report/score-curves.ts';
import { type Summary, spread } from '../../summary/summary.ts';
import type { ScenarioOutcome } from '../run-scenario.ts';
import type { SentBy } from './peer-hosts.ts';

const measured = z.number().nullable();
const curve = z.array(z.strictObject({ x: z.number(), y: z.number() }));

export const comparedRunSchema = z.object({
  seed: z.number(),
  /** The time to reach the target, including loading, or null if it was missed. */
  seconds: measured,
  /** The part of `seconds` before the first step. */
  loadingSeconds: measured,
  bytes: measured,
  samples: measured,
  /** The median score across peers, in the target's metric. */
  finalScore: measured,
  samplesPerSecond: measured,
  /** The curves of the median score. */
  byTime: curve,
  byBytes: curve,
  /** See `Run`. */
  total: z.object({ seconds: z.number(), bytes: measured, samples: measured }),
  replicas: z.array(z.object({ replica: z.string().nullable(), finalScore: measured })),
  warnings: z.array(z.string()),
});

/** The results of one run in a comparison. */
export type ComparedRun = z.output<typeof comparedRunSchema> & {
  /** Set if the results were extrapolated from other runs instead of measured. */
  readonly follows?: true;
};

/** The measurements of a run, without its identity. */
export type Measures = Omit<ComparedRun, 'seed' | 'follows'>;

/** The time from the first step to the target, by which runs are compared. Null if the target was missed. */
export function trainingSecondsOf({ seconds, loadingSeconds }: Measures): number | null {
  return seconds === null ? null : seconds - (loadingSeconds ?? 0);
}

/** @param sentBy the byte counter of the network interfaces, or null to use the peers' own counts */
export function measuresOf(
  { summary, metrics, startedAtMs }: ScenarioOutcome,
  manifest: Manifest,
  sentBy: SentBy | null,
): Measures {
  const { timeToTargetSeconds: seconds } = summary;
  const endMs = metrics.finishedAtMs ?? metrics.trainingToMs ?? startedAtMs;
  return {
    seconds,
    loadingSeconds: metrics.trainingFromMs && (metrics.trainingFromMs - startedAtMs) / 1000,
    bytes: sentBy === null || seconds === null ? summary.bytes.sentToTarget : sentBy(startedAtMs + 1000 * seconds),
    samples: summary.samplesToTarget,
    finalScore: summary.finalScore?.median ?? null,
    samplesPerSecond: summary.samplesPerSecond,
    byTime: medianScores(metrics, ({ atMs }) => (atMs - startedAtMs) / 1000),
    byBytes: medianScores(metrics, ({ swarmBytesSent }) => swarmBytesSent),
    total: {
      seconds: Math.max(0, endMs - (metrics.loadedAtMs ?? startedAtMs)) / 1000,
      bytes: sentBy?.(endMs) ?? summary.bytes.wireSent,
      samples: sum(summary.peers.map(({ samples }) => samples ?? 0)),
    },
    replicas: replicaScores(summary, manifest),
    warnings: [...metrics.warnings].sort(),
  };
}

function replicaScores({ peers }: Summary, manifest: Manifest): Measures['replicas'] {
  const kinds = peers.map(({ shard }, index) => describeBudget(budgetOf(manifest, shard ?? index)));
  return [...new Set(kinds)].map((replica) => {
    const scores = peers.flatMap((peer, index) =>
      kinds[index] === replica ? (peer[manifest.target.metric] ?? []) : [],
    );
    return { replica, finalScore: spread(scores)?.median ?? null };
  });
}
