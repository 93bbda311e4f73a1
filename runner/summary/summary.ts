import type { Footprint, MemoryUse, Quantiles } from '../../peer/events/events.ts';
import { strategyOf } from '../../peer/strategies.ts';
import type { Scenario } from '../../scenarios/define-scenario.ts';
import type { Manifest } from '../../src/manifest.ts';
import { learningPart } from '../../src/models/layout.ts';
import { modelSpecOf } from '../../src/models/model-spec.ts';
import { manifestDigest } from '../../src/run-identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { appliedShare, type PeerMetrics, type ProcessEnd, type RunMetrics } from '../sinks/run-metrics.ts';
import { agreement, endingOf, type PeerEnding, updatesIn } from './endings.ts';
import { addWireBytes, type WireBytes, wireBytes } from './wire-bytes.ts';

/** Middle and ends over the peers. */
export interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

/**
 * One peer's row. Totals since its start, the times of its latest process alone; null is what it did not report.
 */
export interface PeerSummary {
  readonly peer: PeerName | null;
  readonly shard: number | null;
  /** How often its process was started. */
  readonly starts: number;
  /** Null where nothing is known of its end. */
  readonly ending: PeerEnding | null;
  /** How its process ended, as far as the runner saw it. */
  readonly exit: ProcessEnd | null;
  /** Of all origins, applied in its last state. */
  readonly updates: number | null;
  readonly rounds: number | null;
  readonly samples: number | null;
  /** Of its last evaluation. */
  readonly accuracy: number | null;
  readonly loss: number | null;
  readonly error: number | null;
  readonly latentAccuracy: number | null;
  /** Of its replica in a `.mur` file: where that lies (in a simulated run, in the run's folder), and its size. */
  readonly file: string | null;
  readonly replicaBytes: number | null;
  readonly denseBytes: number | null;
  readonly computeSeconds: number | null;
  readonly codecSeconds: number | null;
  readonly blockedSeconds: number | null;
  readonly bytesSent: number;
  readonly bytesReceived: number | null;
  readonly sentByKind: WireBytes | null;
  /** At the end, and the most that was resident at any time it told of. */
  readonly memory: MemoryUse | null;
  readonly peakRssBytes: number | null;
  /** The most peers connected, and the most feeds open, at any time it told of. */
  readonly connections: number | null;
  readonly feeds: number | null;
  /** Share of all other peers' published updates applied at the end; null where none was published. */
  readonly appliedShare: number | null;
  /** From a gradient's computation elsewhere to its application here. */
  readonly updateAgeSeconds: Quantiles | null;
}

/** A run in numbers: `summary.json`, and the last line of `murmur run --json`. What is not known is null. */
export interface Summary {
  readonly scenario: string;
  readonly seed: number;
  /** In a simulated run every time is virtual. */
  readonly mode: Scenario['mode'];
  readonly strategy: Manifest['exchange']['strategy'];
  /** Digest of the run's manifest. */
  readonly manifest: string;
  readonly backend: string | null;
  readonly target: Manifest['target'];
  readonly converged: boolean;
  /** From the run's start, before any process, to the moment when more than half of the peers had seen the target. */
  readonly timeToTargetSeconds: number | null;
  /** Of the whole swarm, at that moment. */
  readonly samplesToTarget: number | null;
  /** Samples of all peers a second, from the first round to the last; loading and lingering left out. */
  readonly samplesPerSecond: number | null;
  /** Of the shared replica S on the whole test set, over the peers that stayed to the end: in the target's metric. */
  readonly finalScore: Spread | null;
  /** The same where the task has an accuracy. */
  readonly finalAccuracy: Spread | null;
  /** For regression, the mean absolute error in the units of the target column; null for other tasks. */
  readonly finalMeanAbsoluteError: Spread | null;
  readonly latentAccuracy: Spread | null;
  readonly bytes: {
    /** What all peers together handed to their sockets until each saw the target, everything included. */
    readonly sentToTarget: number | null;
    /** The same over the whole run. */
    readonly wireSent: number;
    /** About what interfaces count for `wireSent`: with the heads of packets, and with those that say that others came. */
    readonly atInterfaces: number | null;
    /** What float32 all-to-all exchange after each of the run's local steps would have taken, without any framing. */
    readonly denseEquivalent: number | null;
    /** `denseEquivalent / wireSent`, both over the whole run. */
    readonly wireRatio: number | null;
    /** `wireSent` by what it was for. */
    readonly byKind: WireBytes | null;
  };
  /**
   * Peers that ended with the same updates applied have an S of the same fingerprint, and each S is what its updates add up to.
   * Null where fewer than two peers of a swarm told their end, or nothing is exchanged.
   */
  readonly fingerprintsEqual: boolean | null;
  /**
   * All peers that stayed to the end have the same updates applied. Who was lost is not counted, nor who left before and lacks
   * what came later: `ending` tells them. Null as above.
   */
  readonly vectorsEqual: boolean | null;
  /** The least `appliedShare` of any peer at any time after the first 5 % of `limits.samples`. */
  readonly appliedShareWhileRunning: number | null;
  readonly peers: readonly PeerSummary[];
}

/** Where a run stands, or stood when it ended. `startedAtMs` is the run's start in milliseconds since the epoch. */
export function summarize(
  manifest: Manifest,
  metrics: RunMetrics,
  startedAtMs: number,
  mode: Scenario['mode'] = 'real',
): Summary {
  const { converged } = metrics;
  const stayed = metrics.peers.filter((peer) => endingOf(peer) === 'finished');
  const reports = (stayed.length > 0 ? stayed : metrics.peers).flatMap(({ report }) => report ?? []);
  const { isShared } = strategyOf(manifest.exchange);
  const backends = new Set(metrics.peers.flatMap((peer) => peer.backend ?? []));
  return {
    scenario: manifest.name,
    seed: manifest.seed,
    mode,
    strategy: manifest.exchange.strategy,
    manifest: manifestDigest(manifest),
    backend: backends.size > 0 ? [...backends].join(', ') : null,
    target: manifest.target,
    converged: converged !== null,
    timeToTargetSeconds: converged && (converged.atMs - startedAtMs) / 1000,
    samplesToTarget: converged?.swarmSamples ?? null,
    samplesPerSecond: samplesPerSecond(metrics),
    finalScore: spread(reports.flatMap((report) => report[manifest.target.metric] ?? [])),
    finalAccuracy: spread(reports.flatMap((report) => report.accuracy ?? [])),
    finalMeanAbsoluteError:
      manifest.task?.name === 'regression' ? spread(reports.flatMap((report) => report.error ?? [])) : null,
    latentAccuracy: spread(reports.flatMap((report) => report.latentAccuracy ?? [])),
    bytes: bytes(manifest, metrics),
    ...(isShared ? agreement(metrics.peers) : { fingerprintsEqual: null, vectorsEqual: null }),
    appliedShareWhileRunning: metrics.appliedShareWhileRunning,
    peers: metrics.peers.map((peer) => peerSummary(peer, metrics)),
  };
}

function bytes(manifest: Manifest, metrics: RunMetrics): Summary['bytes'] {
  const { peers, converged } = metrics;
  const wireSent = sum(peers.map((peer) => peer.bytesSent));
  // How many steps a process took that was followed by another one is told only where it ended in order.
  // Whoever sends everything does not send what is frozen, either.
  const { layout } = modelSpecOf(manifest.model.topology);
  const resting = layout.size - learningPart(layout).size;
  const dense = peers.map(({ report, parameters, starts }) =>
    report && parameters !== null && starts <= 1
      ? report.localSteps * (parameters - resting) * 4 * (manifest.peers - 1)
      : null,
  );
  const kinds = peers.map((peer) => sentByKind(peer));
  const heads = peers.map(({ report, progress }) => (report ?? progress)?.footprint?.headBytes);
  const denseEquivalent = dense.every((each) => each !== null) ? sum(dense) : null;
  return {
    sentToTarget: converged && sum(peers.map((peer) => peer.converged?.bytesSent ?? peer.bytesSent)),
    wireSent,
    atInterfaces: heads.every((each) => each !== undefined) ? wireSent + sum(heads) : null,
    denseEquivalent,
    wireRatio: denseEquivalent !== null && wireSent > 0 ? denseEquivalent / wireSent : null,
    byKind: kinds.every((each) => each !== null) ? addWireBytes(kinds) : null,
  };
}

function peerSummary(peer: PeerMetrics, metrics: RunMetrics): PeerSummary {
  const { report, progress } = peer;
  const published = metrics.peers.map(({ name, report }) => ({ name, published: report?.published ?? 0 }));
  return {
    peer: peer.name,
    shard: peer.shard,
    starts: peer.starts,
    ending: endingOf(peer),
    exit: peer.exit,
    updates: report && updatesIn(report),
    rounds: report?.rounds ?? progress?.round ?? null,
    samples: report?.samples ?? progress?.samples ?? null,
    accuracy: peer.accuracy,
    loss: peer.loss,
    error: peer.error,
    latentAccuracy: report?.latentAccuracy ?? progress?.latentAccuracy ?? null,
    file: report?.file ?? null,
    replicaBytes: report?.replicaBytes ?? null,
    denseBytes: report?.denseBytes ?? null,
    computeSeconds: report?.computeSeconds ?? null,
    codecSeconds: report?.codecSeconds ?? null,
    blockedSeconds: report?.blockedSeconds ?? null,
    bytesSent: peer.bytesSent,
    bytesReceived: report?.bytesReceived ?? progress?.bytesReceived ?? null,
    sentByKind: sentByKind(peer),
    memory: (report ?? progress)?.footprint?.memory ?? null,
    peakRssBytes: most(peer, ({ memory }) => memory?.rssBytes),
    connections: most(peer, ({ connections }) => connections),
    feeds: most(peer, ({ feeds }) => feeds),
    appliedShare: report && appliedShare(peer.name, report.applied, published),
    updateAgeSeconds: report?.updateAgeSeconds ?? progress?.updateAgeSeconds ?? null,
  };
}

function sentByKind({ report, progress }: PeerMetrics): WireBytes | null {
  const footprint = (report ?? progress)?.footprint;
  return footprint ? wireBytes(footprint) : null;
}

/** The largest that a figure of the peer's footprint ever was; null where it was never told. */
function most({ course }: PeerMetrics, figure: (footprint: Footprint) => number | undefined): number | null {
  const told = course.points.flatMap(({ footprint }) => (footprint && figure(footprint)) ?? []);
  return told.length === 0 ? null : told.reduce((most, value) => Math.max(most, value));
}

function samplesPerSecond({ peers, trainingFromMs, trainingToMs }: RunMetrics): number | null {
  if (trainingFromMs === null || trainingToMs === null || trainingToMs <= trainingFromMs) return null;
  const samples = sum(peers.map(({ report, progress }) => report?.samples ?? progress?.samples ?? 0));
  return samples / ((trainingToMs - trainingFromMs) / 1000);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/** Median (the mean of the middle two where there are two) and ends; null of nothing. */
export function spread(values: readonly number[]): Spread | null {
  if (values.length === 0) return null;
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length / 2;
  const median = (sorted[Math.ceil(middle) - 1]! + sorted[Math.floor(middle)]!) / 2;
  return { median, min: sorted[0]!, max: sorted.at(-1)! };
}
