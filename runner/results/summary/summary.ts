import type { Footprint, Limit, Quantiles } from '../../../peer/events/events.ts';
import { strategyOf } from '../../../peer/strategies/registry.ts';
import type { Scenario } from '../../../scenarios/define-scenario.ts';
import { manifestDigest } from '../../../src/config/run-identity.ts';
import { trainableLayout } from '../../../src/config/variable-layout.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import type { MemoryUse } from '../../../src/system/process-memory.ts';
import { budgetOf, describeBudget } from '../../../trainer/compression/model/budget.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { appliedShare, type PeerMetrics, type ProcessEnd, type RunMetrics } from '../../events/run-metrics.ts';
import type { RunWarning } from '../../events/run-warnings.ts';
import { agreement, endingOf, type PeerEnding, updatesIn } from './endings.ts';
import { addWireBytes, type WireBytes, wireBytes } from './wire-bytes.ts';

/** The median and range of a value across peers. */
export interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

/**
 * One peer's results. Counts cover all of its restarts; times cover only its latest process. A value is null if the
 * peer did not report it.
 */
export interface PeerSummary {
  readonly peer: PeerName | null;
  readonly shard: number | null;
  /** How many times the peer's process was started. */
  readonly starts: number;
  /** Null if the outcome is unknown. */
  readonly ending: PeerEnding | null;
  /** Whether the peer ended with the updates of every peer that had not exited. */
  readonly complete: boolean | null;
  /** Set if the peer ended without a majority of the swarm in reach, so that its model is not a shared result. */
  readonly cutOff?: true;
  /** The exit code or signal of the process, if the runner observed it. */
  readonly exit: ProcessEnd | null;
  /** The number of updates applied by the end of the run, over all origins. */
  readonly updates: number | null;
  readonly rounds: number | null;
  readonly samples: number | null;
  /** The size of the peer's shard, and of its most frequent classes if the split is uneven. Omitted for an own loop. */
  readonly shardSamples?: number;
  readonly classCounts?: Readonly<Record<string, number>>;
  /** The peer's fraction of the samples of all peers. */
  readonly workShare: number | null;
  /** What held the peer back in most rounds, or does now. Null with a pinned plan. */
  readonly limit: Limit | null;
  /** Scores of the last evaluation. */
  readonly accuracy: number | null;
  readonly loss: number | null;
  readonly error: number | null;
  /** The accuracy of the local weights: the shared weights plus this peer's residual. */
  readonly latentAccuracy: number | null;
  /** The path of the saved `.mur` model file. */
  readonly file: string | null;
  /** The size of the model file. */
  readonly replicaBytes: number | null;
  /** How the peer compresses its replica, such as `density 0.5, 16 levels`. Omitted for a dense one, and for an own loop. */
  readonly replica?: string;
  /** False if the run ended before the model file had its density or size. Omitted for a dense model. */
  readonly isCompressed?: boolean;
  /** What an own loop has logged after `finish`, if anything. */
  readonly finalScores?: Readonly<Record<string, number>>;
  /** The size of the same weights in float32. */
  readonly denseBytes: number | null;
  readonly computeSeconds: number | null;
  readonly codecSeconds: number | null;
  readonly blockedSeconds: number | null;
  readonly bytesSent: number;
  readonly bytesReceived: number | null;
  readonly sentByKind: WireBytes | null;
  /** Memory use at the end of the run. */
  readonly memory: MemoryUse | null;
  /** The largest resident set size that the peer reported. */
  readonly peakRssBytes: number | null;
  /** The largest number of simultaneous connections that the peer reported. */
  readonly connections: number | null;
  /** The largest number of simultaneously open feeds that the peer reported. */
  readonly feeds: number | null;
  /** The fraction of the other peers' updates that this peer had applied by the end. Null if they published none. */
  readonly appliedShare: number | null;
  /** The delay between another peer computing a gradient and this peer applying it. */
  readonly updateAgeSeconds: Quantiles | null;
}

/** The results of a run, as written to `summary.json` and printed by `murmur run --json`. Unknown values are null. */
export interface Summary {
  readonly scenario: string;
  readonly seed: number;
  /** In a simulated run, all times are virtual. */
  readonly mode: Scenario['mode'];
  readonly strategy: Manifest['exchange']['strategy'];
  /** The digest of the run's manifest. */
  readonly manifest: string;
  readonly backend: string | null;
  readonly target: Manifest['target'];
  /** The codes of the run's warnings, such as `CUT_OFF`. */
  readonly warnings: readonly string[];
  /** Those warnings with their messages and peers. */
  readonly warningMessages: readonly RunWarning[];
  /** Null if the run has no target. */
  readonly converged: boolean | null;
  /**
   * The time from the start of the run, including process startup, until more than half of the peers reached the
   * target.
   */
  readonly timeToTargetSeconds: number | null;
  /** The number of samples that all peers together had trained on when the target was reached. */
  readonly samplesToTarget: number | null;
  /** If the dense weights of a compressed run reached the target first, the time until then. Compression started at that time. */
  readonly timeToDenseTargetSeconds?: number;
  /** The throughput of all peers together, from the first round to the last. Loading and shutdown are excluded. */
  readonly samplesPerSecond: number | null;
  /** The score of the shared weights on the whole test set, in the target's metric, across the peers that finished with the majority. */
  readonly finalScore: Spread | null;
  /** Like `finalScore`, but always the accuracy. Null if the task has no accuracy. */
  readonly finalAccuracy: Spread | null;
  /** For regression, the mean absolute error in the units of the target column; null for other tasks. */
  readonly finalMeanAbsoluteError: Spread | null;
  /** The accuracy of the peers' local weights. */
  readonly latentAccuracy: Spread | null;
  readonly bytes: {
    /** The bytes that all peers wrote to their sockets before each reached the target, including protocol overhead. */
    readonly sentToTarget: number | null;
    /** The bytes that all peers wrote to their sockets during the whole run. */
    readonly wireSent: number;
    /** An estimate of what network interfaces would count: `wireSent` plus packet headers and acknowledgments. */
    readonly atInterfaces: number | null;
    /** The bytes needed to send every local step's float32 gradient to every other peer, without framing. */
    readonly denseEquivalent: number | null;
    /** The bytes that a ring all-reduce of the same gradients would send, as in PyTorch DDP. */
    readonly ringEquivalent: number | null;
    /** `denseEquivalent / wireSent`, both over the whole run. */
    readonly wireRatio: number | null;
    /** `wireSent`, broken down by purpose. */
    readonly byKind: WireBytes | null;
  };
  /**
   * Whether peers that applied the same updates have bit-identical shared weights, and each peer's shared weights equal
   * the sum of its updates. Null if fewer than two peers of a swarm sent a final report, or if nothing is exchanged.
   */
  readonly fingerprintsEqual: boolean | null;
  /**
   * Whether all peers that finished applied the same updates. Lost peers are not counted, nor are peers that left early
   * and only lack later updates (see `ending`). Null in the same cases as `fingerprintsEqual`.
   */
  readonly vectorsEqual: boolean | null;
  /** The lowest `appliedShare` of any peer at any time after the first 5% of `limits.samples`. */
  readonly appliedShareWhileRunning: number | null;
  /** The fraction of the received updates that came through another peer than their author. Null if none is known to have arrived. */
  readonly relayedShare: number | null;
  readonly peers: readonly PeerSummary[];
}

/** Summarizes a run, finished or not. `startedAtMs` is its start time in milliseconds since the epoch. */
export function summarize(
  manifest: Manifest,
  metrics: RunMetrics,
  startedAtMs: number,
  mode: Scenario['mode'] = 'real',
): Summary {
  const { converged, denseConverged } = metrics;
  const peers = metrics.peers.map((peer) => trainerPeerSummary(manifest, peer, metrics));
  const reports = representativePeers(peers).flatMap((peer) => metrics.peers[peers.indexOf(peer)]!.report ?? []);
  const { isShared } = strategyOf(manifest.exchange);
  // A dense exchange would not send frozen weights either.
  const { layout } = modelSpecOf(manifest.model.topology);
  const frozen = layout.size - trainableLayout(layout).size;
  return {
    scenario: manifest.name,
    seed: manifest.seed,
    mode,
    strategy: manifest.exchange.strategy,
    manifest: manifestDigest(manifest),
    backend: backendsOf(metrics),
    target: manifest.target,
    warnings: metrics.warnings.codes(),
    warningMessages: metrics.warnings.list(),
    converged: manifest.target.value === null ? null : converged !== null,
    timeToTargetSeconds: converged && (converged.atMs - startedAtMs) / 1000,
    samplesToTarget: converged?.swarmSamples ?? null,
    ...(denseConverged && { timeToDenseTargetSeconds: (denseConverged.atMs - startedAtMs) / 1000 }),
    samplesPerSecond: samplesPerSecond(metrics),
    finalScore: spread(reports.flatMap((report) => report[manifest.target.metric] ?? [])),
    finalAccuracy: spread(reports.flatMap((report) => report.accuracy ?? [])),
    finalMeanAbsoluteError:
      manifest.task?.name === 'regression' ? spread(reports.flatMap((report) => report.error ?? [])) : null,
    latentAccuracy: spread(reports.flatMap((report) => report.latentAccuracy ?? [])),
    bytes: byteTotals(metrics, manifest.peers, (parameters) => parameters - frozen),
    ...(isShared ? agreement(metrics.peers) : { fingerprintsEqual: null, vectorsEqual: null }),
    appliedShareWhileRunning: metrics.appliedShareWhileRunning,
    relayedShare: relayedShare(metrics),
    peers,
  };
}

/** Returns the peers whose models are the run's result: those that have finished with the majority, if there are any. */
export function representativePeers(peers: readonly PeerSummary[]): readonly PeerSummary[] {
  const finished = peers.filter(({ ending }) => ending === 'finished');
  return [finished.filter(({ cutOff }) => !cutOff), finished].find(({ length }) => length > 0) ?? peers;
}

function trainerPeerSummary(manifest: Manifest, peer: PeerMetrics, metrics: RunMetrics): PeerSummary {
  const { shard, index, shardSamples, classCounts } = peer;
  const replica = describeBudget(budgetOf(manifest, shard ?? index));
  return {
    ...peerSummary(peer, metrics),
    ...(shardSamples !== null && { shardSamples }),
    ...(classCounts && { classCounts }),
    ...(replica !== null && { replica }),
  };
}

function relayedShare({ peers }: RunMetrics): number | null {
  const deliveries = peers.flatMap(({ report }) => report?.deliveries ?? []);
  const received = sum(deliveries.map((each) => each.received));
  return received === 0 ? null : sum(deliveries.map(({ relayed }) => relayed)) / received;
}

export function backendsOf({ peers }: RunMetrics): string | null {
  const backends = new Set(peers.flatMap((peer) => peer.backend ?? []));
  return backends.size > 0 ? [...backends].join(', ') : null;
}

/** @param trainable returns how many of a peer's parameters are trained */
export function byteTotals(
  metrics: RunMetrics,
  plannedPeers: number,
  trainable: (parameters: number) => number,
): Summary['bytes'] {
  const { peers, converged } = metrics;
  const wireSent = sum(peers.map((peer) => peer.bytesSent));
  // The step count of a restarted peer is unknown, because a process only reports it on a clean exit.
  const dense = peers.map(({ report, parameters, starts }) =>
    report && parameters !== null && starts <= 1
      ? report.localSteps * trainable(parameters) * 4 * (plannedPeers - 1)
      : null,
  );
  const kinds = peers.map((peer) => sentByKind(peer));
  const headers = peers.map(({ report, progress }) => (report ?? progress)?.footprint?.headBytes);
  const denseEquivalent = dense.every((each) => each !== null) ? sum(dense) : null;
  return {
    sentToTarget: converged && sum(peers.map((peer) => peer.converged?.bytesSent ?? peer.bytesSent)),
    wireSent,
    atInterfaces: headers.every((each) => each !== undefined) ? wireSent + sum(headers) : null,
    denseEquivalent,
    ringEquivalent: denseEquivalent && (2 * denseEquivalent) / plannedPeers,
    wireRatio: denseEquivalent !== null && wireSent > 0 ? denseEquivalent / wireSent : null,
    byKind: kinds.every((each) => each !== null) ? addWireBytes(kinds) : null,
  };
}

export function peerSummary(peer: PeerMetrics, metrics: RunMetrics): PeerSummary {
  const { report, progress } = peer;
  const published = metrics.peers.map(({ name, report }) => ({ name, published: report?.published ?? 0 }));
  return {
    peer: peer.name,
    shard: peer.shard,
    starts: peer.starts,
    ending: endingOf(peer),
    complete: report?.complete ?? null,
    ...(report?.cutOff && { cutOff: true }),
    exit: peer.exit,
    updates: report && updatesIn(report),
    rounds: report?.rounds ?? progress?.round ?? null,
    samples: report?.samples ?? progress?.samples ?? null,
    workShare: workShare(peer, metrics.peers),
    limit: (report ?? progress)?.limit ?? null,
    accuracy: peer.accuracy,
    loss: peer.loss,
    error: peer.error,
    latentAccuracy: report?.latentAccuracy ?? progress?.latentAccuracy ?? null,
    file: report?.file ?? null,
    replicaBytes: peer.fileBytes ?? report?.replicaBytes ?? null,
    ...(report?.isCompressed !== undefined && { isCompressed: report.isCompressed }),
    ...(peer.finalScores.size > 0 && { finalScores: Object.fromEntries(peer.finalScores) }),
    denseBytes: report?.denseBytes ?? null,
    computeSeconds: report?.computeSeconds ?? null,
    codecSeconds: report?.codecSeconds ?? null,
    blockedSeconds: report?.blockedSeconds ?? null,
    bytesSent: peer.bytesSent,
    bytesReceived: report?.bytesReceived ?? progress?.bytesReceived ?? null,
    sentByKind: sentByKind(peer),
    memory: (report ?? progress)?.footprint?.memory ?? null,
    peakRssBytes: peak(peer, ({ memory }) => memory?.rssBytes),
    connections: peak(peer, ({ connections }) => connections),
    feeds: peak(peer, ({ feeds }) => feeds),
    appliedShare: report && appliedShare(peer.name, report.applied, published),
    updateAgeSeconds: report?.updateAgeSeconds ?? progress?.updateAgeSeconds ?? null,
  };
}

/** It counts from each peer's first event, because an own loop that joins late may begin at the swarm's count. */
export function workShare(peer: PeerMetrics, peers: readonly PeerMetrics[]): number | null {
  const workOf = ({ report, progress, history }: PeerMetrics) =>
    Math.max(0, ((report ?? progress)?.samples ?? 0) - (history.points[0]?.samples ?? 0));
  return workOf(peer) / peers.reduce((sum, each) => sum + workOf(each), 0) || null;
}

function sentByKind({ report, progress }: PeerMetrics): WireBytes | null {
  const footprint = (report ?? progress)?.footprint;
  return footprint ? wireBytes(footprint) : null;
}

/** The maximum of one footprint value over the run, or null if the peer never reported it. */
function peak({ history }: PeerMetrics, select: (footprint: Footprint) => number | undefined): number | null {
  const values = history.points.flatMap(({ footprint }) => (footprint && select(footprint)) ?? []);
  return values.length === 0 ? null : values.reduce((max, value) => Math.max(max, value));
}

export function samplesPerSecond({ peers, trainingFromMs, trainingToMs }: RunMetrics): number | null {
  if (trainingFromMs === null || trainingToMs === null || trainingToMs <= trainingFromMs) return null;
  const samples = sum(peers.map(({ report, progress }) => report?.samples ?? progress?.samples ?? 0));
  return samples / ((trainingToMs - trainingFromMs) / 1000);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/** Returns the median, minimum and maximum, or null for an empty list. */
export function spread(values: readonly number[]): Spread | null {
  if (values.length === 0) return null;
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length / 2;
  const median = (sorted[Math.ceil(middle) - 1]! + sorted[Math.floor(middle)]!) / 2;
  return { median, min: sorted[0]!, max: sorted.at(-1)! };
}
