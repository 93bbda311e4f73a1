import { strategyNamed } from '../../peer/strategies/registry.ts';
import type { PeerMetrics, RunMetrics } from '../../runner/events/run-metrics.ts';
import type { PeerSummary, RunSummary, Spread } from '../../runner/results/summary/summary.ts';
import { representativePeers, spread, summarizeRun } from '../../runner/results/summary/summary.ts';
import type { Milestone } from '../../runner/results/summary/time-to-target.ts';
import { costToReach } from '../../runner/results/summary/time-to-target.ts';
import { manifestDigest } from '../../src/config/run-identity.ts';
import { START_MS } from '../../src/config/simulation.ts';
import { trainableLayout } from '../../src/config/variable-layout.ts';
import { budgetOf, describeBudget } from '../compression/model/budget.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import type { Scenario } from '../resolver/define-scenario.ts';

/** The results of the built-in trainer, as written to `summary.json` and printed by `murmur run --json`. */
export interface Summary extends RunSummary {
  readonly seed: number;
  /** In a simulated run, all times are virtual. */
  readonly mode: Scenario['mode'];
  readonly strategy: Manifest['exchange']['strategy'];
  /** The digest of the run's manifest. */
  readonly manifest: string;
  readonly target: Manifest['target'];
  /** If the dense weights of a compressed run reached the target first, the time until then. Compression started at that time. */
  readonly timeToDenseTargetSeconds?: number;
  /** Like `finalScore`, but always the accuracy. Null if the task has no accuracy. */
  readonly finalAccuracy: Spread | null;
  /** For regression, the mean absolute error in the units of the target column; null for other tasks. */
  readonly finalMeanAbsoluteError: Spread | null;
  /** The accuracy of the peers' local weights. */
  readonly latentAccuracy: Spread | null;
  /** The lowest `appliedShare` of any peer at any time after the first 5% of `limits.samples`. */
  readonly appliedShareWhileRunning: number | null;
}

/** Summarizes a run of the built-in trainer, finished or not. */
export function summarize(manifest: Manifest, metrics: RunMetrics): Summary {
  const { denseConverged } = metrics;
  // A dense exchange would not send frozen weights either.
  const { layout } = modelSpecOf(manifest.model.topology);
  const frozen = layout.size - trainableLayout(layout).size;
  const common = summarizeRun(metrics, {
    plannedPeers: manifest.peers,
    reached: manifest.target.value === null ? undefined : convergenceOf(metrics),
    trainable: (parameters) => parameters - frozen,
  });
  const peers = common.peers.map((peer, index) => withTrainerFields(manifest, peer, metrics.peers[index]!));
  const reports = representativePeers(peers).flatMap((peer) => metrics.peers[peers.indexOf(peer)]!.report ?? []);
  const denseSeconds = denseConverged && costToReach(metrics, { ...denseConverged, swarmBytesSent: 0 }).seconds;
  return {
    scenario: manifest.name,
    seed: manifest.seed,
    mode: metrics.startedAtMs === START_MS ? 'simulated' : 'real',
    strategy: manifest.exchange.strategy,
    manifest: manifestDigest(manifest),
    target: manifest.target,
    finalScore: spread(reports.flatMap((report) => report[manifest.target.metric] ?? [])),
    finalAccuracy: spread(reports.flatMap((report) => report.accuracy ?? [])),
    finalMeanAbsoluteError:
      manifest.task?.name === 'regression' ? spread(reports.flatMap((report) => report.error ?? [])) : null,
    latentAccuracy: spread(reports.flatMap((report) => report.latentAccuracy ?? [])),
    ...(denseSeconds !== null && { timeToDenseTargetSeconds: denseSeconds }),
    appliedShareWhileRunning: metrics.appliedShareWhileRunning,
    ...common,
    ...(!strategyNamed(manifest.exchange.strategy).isShared && { fingerprintsEqual: null, vectorsEqual: null }),
    peers,
  };
}

/** Returns the moment at which more than half of the peers had stopped with the target reached. */
function convergenceOf({ converged, peers }: RunMetrics): Milestone | null {
  const sent = peers.map((peer) => peer.converged?.bytesSent ?? peer.bytesSent - peer.startupBytes);
  return converged && { ...converged, swarmBytesSent: sent.reduce((sum, bytes) => sum + bytes, 0) };
}

function withTrainerFields(manifest: Manifest, summary: PeerSummary, peer: PeerMetrics): PeerSummary {
  const { shard, index, shardSamples, classCounts } = peer;
  const replica = describeBudget(budgetOf(manifest, shard ?? index));
  return {
    ...summary,
    ...(shardSamples !== null && { shardSamples }),
    ...(classCounts && { classCounts }),
    ...(replica !== null && { replica }),
  };
}
