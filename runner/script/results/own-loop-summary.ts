import type { OwnLoopRun } from '../../../peer/events/events.ts';
import type { LoggedTarget } from '../../../scenarios/script-scenario.ts';
import type { EvaluationPoint, RunMetrics } from '../../events/run-metrics.ts';
import { agreement } from '../../results/summary/endings.ts';
import { loggedNames, peersLogging } from '../../results/summary/logged-values.ts';
import type { SimulatedSetup } from '../../results/summary/simulation-lines.ts';
import {
  backendsOf,
  byteTotals,
  peerSummary,
  type Spread,
  type Summary,
  samplesPerSecond,
  spread,
} from '../../results/summary/summary.ts';

type SharedKey =
  | 'scenario'
  | 'backend'
  | 'samplesToTarget'
  | 'samplesPerSecond'
  | 'bytes'
  | 'fingerprintsEqual'
  | 'vectorsEqual'
  | 'warnings'
  | 'warningMessages'
  | 'peers';

/**
 * The results of a user's own training loop, as written to `summary.json`. Keys that `Summary` also has mean the same,
 * with one optimizer step counted as one sample.
 */
export interface OwnLoopSummary extends Pick<Summary, SharedKey> {
  /** The digest that all peers of the run share. */
  readonly manifest: string | null;
  readonly parameters: number;
  readonly target: LoggedTarget | null;
  /** Null if there is no target. */
  readonly converged: boolean | null;
  /** Counted from when the first peer started training. */
  readonly timeToTargetSeconds: number | null;
  /** The time from when the first peer started training until the last one stopped. */
  readonly trainingSeconds: number | null;
  /** The last value that the peers logged under each name. */
  readonly logged: Readonly<Record<string, Spread>>;
  /** The entry of `logged` that the target names. */
  readonly finalScore: Spread | null;
  /** The fingerprint of the final weights, if all peers that finished have the same one. */
  readonly fingerprint: string | null;
  /** Present if the run was simulated. All its times are then virtual. */
  readonly simulation?: SimulatedSetup;
}

export interface OwnLoopResults {
  readonly run: OwnLoopRun;
  readonly digest: string | null;
  readonly metrics: RunMetrics;
  readonly target: LoggedTarget | null;
  /** The logged point with which the swarm reached the target. */
  readonly reached: EvaluationPoint | null;
}

/** Summarizes a run of a user's own training loop, finished or not. */
export function summarizeOwnLoop({ run, digest, metrics, target, reached }: OwnLoopResults): OwnLoopSummary {
  const { peers, trainingFromMs, trainingToMs } = metrics;
  const secondsTo = (atMs: number | null) =>
    atMs === null || trainingFromMs === null ? null : Math.max(0, atMs - trainingFromMs) / 1000;
  const lastValues = (name: string) =>
    spread(peersLogging(metrics, name).map(({ logged }) => logged.get(name)!.last.score));
  const fingerprints = [
    ...new Set(peers.flatMap(({ report }) => (report === null || report.model === 'own' ? [] : report.fingerprint))),
  ];
  return {
    scenario: run.name,
    manifest: digest,
    backend: backendsOf(metrics),
    parameters: run.parameters,
    target,
    converged: target && reached !== null,
    timeToTargetSeconds: secondsTo(reached?.atMs ?? null),
    samplesToTarget: reached?.swarmSamples ?? null,
    samplesPerSecond: samplesPerSecond(metrics),
    trainingSeconds: secondsTo(trainingToMs),
    logged: Object.fromEntries(loggedNames(metrics).map((name) => [name, lastValues(name)!])),
    finalScore: target && lastValues(target.metric),
    bytes: { ...byteTotals(metrics, run.peers, () => run.parameters), sentToTarget: reached?.swarmBytesSent ?? null },
    ...agreement(peers),
    fingerprint: fingerprints.length === 1 ? fingerprints[0]! : null,
    warnings: metrics.warnings.codes(),
    warningMessages: metrics.warnings.list(),
    peers: peers.map((peer) => peerSummary(peer, metrics)),
  };
}
