import type { RunMetrics } from '../../runner/events/run-metrics.ts';
import type { MergedLogs } from '../../runner/results/logs/merge-logs.ts';
import { loggedNames, peersLogging } from '../../runner/results/summary/logged-values.ts';
import type { SimulatedSetup } from '../../runner/results/summary/simulation-lines.ts';
import type { RunSummary, Spread } from '../../runner/results/summary/summary.ts';
import { spread, summarizeRun } from '../../runner/results/summary/summary.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import { findTargetReached, preferringPooled } from './logged-target.ts';

/** The results of a user's own training loop, as written to `summary.json`. One optimizer step counts as one sample. */
export interface OwnLoopSummary extends RunSummary {
  readonly parameters: number;
  readonly target: LoggedTarget | null;
  /** The last value that the peers logged under each name. `finalScore` is the entry that the target names. */
  readonly logged: Readonly<Record<string, Spread>>;
  /** The fingerprint of the final weights, if all peers that finished have the same one. */
  readonly fingerprint: string | null;
  /** Present if the run was simulated. All its times are then virtual. */
  readonly simulation?: SimulatedSetup;
}

/** Summarizes a run of a user's own training loop, finished or not. */
export function summarizeOwnLoop(
  metrics: RunMetrics,
  events: MergedLogs['events'],
  given: LoggedTarget | null,
): OwnLoopSummary {
  const { peers } = metrics;
  const run = metrics.ownLoop ?? { name: '', peers: peers.length, parameters: 0 };
  const target = given && preferringPooled(given, metrics);
  const reached = target === null ? undefined : findTargetReached(target, metrics, events);
  const lastValues = (name: string) =>
    spread(peersLogging(metrics, name).map(({ logged }) => logged.get(name)!.last.score));
  const fingerprints = [
    ...new Set(
      peers.flatMap(({ report }) =>
        report === null || report.model === 'own' || report.model === 'unknown' ? [] : report.fingerprint,
      ),
    ),
  ];
  return {
    scenario: run.name,
    manifest: peers.find(({ digest }) => digest !== null)?.digest ?? null,
    parameters: run.parameters,
    target,
    logged: Object.fromEntries(loggedNames(metrics).map((name) => [name, lastValues(name)!])),
    finalScore: target && lastValues(target.metric),
    fingerprint: fingerprints.length === 1 ? fingerprints[0]! : null,
    ...summarizeRun(metrics, { plannedPeers: run.peers, reached, trainable: () => run.parameters }),
  };
}
