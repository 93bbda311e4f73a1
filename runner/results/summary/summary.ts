import type { Footprint, Limit, PeerReport, Quantiles } from '../../../peer/events/events.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import type { MemoryUse } from '../../../src/system/process-memory.ts';
import {
  appliedShare,
  type PeerMetrics,
  type ProcessEnd,
  type RunMetrics,
  type StopReason,
} from '../../events/run-metrics.ts';
import type { RunWarning } from '../../events/run-warnings.ts';
import { sum } from '../report/over-peers.ts';
import { agreement, endingOf, type PeerEnding, stopReasonOf, updatesIn } from './endings.ts';
import type { Milestone } from './time-to-target.ts';
import { costToReach } from './time-to-target.ts';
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
  /** The shards with data of their own that the peer's model lacks. Omitted if there are none. */
  readonly missingShards?: readonly number[];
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
  /** Whether compression has ended, even if an allowed loss has left the file dense. Omitted without compression. */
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

/** The results that every run has, as written to `summary.json`. Unknown values are null. */
export interface RunSummary {
  readonly scenario: string;
  /** The digest that all peers of the run share. */
  readonly manifest: string | null;
  readonly backend: string | null;
  /** The codes of the run's warnings, such as `CUT_OFF`. */
  readonly warnings: readonly string[];
  /** Those warnings with their messages and peers. */
  readonly warningMessages: readonly RunWarning[];
  /**
   * Why training ended: at the `target`, after all `samples`, or when an own loop was `done`. It was cut short by the time
   * limit with `seconds`, and by a signal with `asked`. Null if no peer has trained to an end.
   */
  readonly stopReason: StopReason | null;
  /** Null if the run has no target. */
  readonly converged: boolean | null;
  /** The time that the swarm had trained when it reached the target, over all launches. It excludes startup and pauses. */
  readonly timeToTargetSeconds: number | null;
  /** The number of samples that all peers together had trained on in that time. */
  readonly samplesToTarget: number | null;
  /** The same time and count until the end of training, as far as the logs cover them. */
  readonly trainingSeconds: number | null;
  readonly trainingSamples: number;
  /** The time from the start of the first process to the first step. */
  readonly startupSeconds: number | null;
  /** The durations for which no peer trained, before the run was resumed. */
  readonly pausesSeconds: readonly number[];
  /** Whether the swarm has also trained in a time that no log covers. The time and the bytes to the target are then unknown. */
  readonly lacksEarlierLogs: boolean;
  /** The number of peers without a log. The bytes to the target are then unknown, and the other totals lack those peers. */
  readonly missingLogs: number;
  /** The throughput of all peers together: `trainingSamples / trainingSeconds`. */
  readonly samplesPerSecond: number | null;
  /** The score in the target's metric, across the peers that finished with the majority. The built-in trainer scores the whole test set. */
  readonly finalScore: Spread | null;
  readonly bytes: {
    /** The bytes that all peers wrote to their sockets from their first steps until the target, including protocol overhead. */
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
  /** The fraction of the received updates that came through another peer than their author. Null if none is known to have arrived. */
  readonly relayedShare: number | null;
  readonly peers: readonly PeerSummary[];
}

/** What a summary needs to know beyond the events. */
export interface SummaryInit {
  readonly plannedPeers: number;
  /** Null if the target was missed, and undefined if the run has none. */
  readonly reached: Milestone | null | undefined;
  /** Returns how many of a peer's parameters are trained. */
  readonly trainable: (parameters: number) => number;
}

/** Summarizes a run, finished or not. */
export function summarizeRun(
  metrics: RunMetrics,
  init: SummaryInit,
): Omit<RunSummary, 'scenario' | 'manifest' | 'finalScore'> {
  const { clock, startedAtMs, peers, warnings } = metrics;
  const { reached } = init;
  const cost = reached ? costToReach(metrics, reached) : null;
  const trainingSamples = sum(peers.map(({ trained }) => trained.total));
  const backends = new Set(peers.flatMap((peer) => peer.backend ?? []));
  return {
    backend: backends.size > 0 ? [...backends].join(', ') : null,
    warnings: warnings.codes(),
    warningMessages: warnings.list(),
    stopReason: stopReasonOf(peers),
    converged: reached === undefined ? null : reached !== null,
    timeToTargetSeconds: cost?.seconds ?? null,
    samplesToTarget: cost?.samples ?? null,
    trainingSeconds: clock.seconds,
    trainingSamples,
    startupSeconds:
      clock.fromMs === null || startedAtMs === null ? null : Math.max(0, clock.fromMs - startedAtMs) / 1000,
    pausesSeconds: clock.pauses,
    lacksEarlierLogs: clock.lacksLogs,
    missingLogs: metrics.missingLogs,
    samplesPerSecond: clock.seconds ? trainingSamples / clock.seconds : null,
    bytes: { sentToTarget: cost?.bytes ?? null, ...byteTotals(metrics, init) },
    ...agreement(peers),
    relayedShare: relayedShare(metrics),
    peers: peers.map((peer) => peerSummary(peer, metrics)),
  };
}

/** Returns the peers whose models are the run's result: those that have finished with the majority, if there are any. */
export function representativePeers(peers: readonly PeerSummary[]): readonly PeerSummary[] {
  const finished = peers.filter(({ ending }) => ending === 'finished');
  return [finished.filter(({ cutOff }) => !cutOff), finished].find(({ length }) => length > 0) ?? peers;
}

/** Whether a peer's model is that of only a part of the swarm. */
export function isPartial({ cutOff, missingShards }: Pick<PeerReport, 'cutOff' | 'missingShards'>): boolean {
  return cutOff === true || missingShards !== undefined;
}

function relayedShare({ peers }: RunMetrics): number | null {
  const deliveries = peers.flatMap(({ report }) => report?.deliveries ?? []);
  const received = sum(deliveries.map((each) => each.received));
  return received === 0 ? null : sum(deliveries.map(({ relayed }) => relayed)) / received;
}

function byteTotals(
  { peers }: RunMetrics,
  { plannedPeers, trainable }: SummaryInit,
): Omit<RunSummary['bytes'], 'sentToTarget'> {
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
    wireSent,
    atInterfaces: headers.every((each) => each !== undefined) ? wireSent + sum(headers) : null,
    denseEquivalent,
    ringEquivalent: denseEquivalent && (2 * denseEquivalent) / plannedPeers,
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
    complete: report?.complete ?? null,
    ...(report?.cutOff && { cutOff: true }),
    ...(report?.missingShards && { missingShards: report.missingShards }),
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

/** Returns the median, minimum and maximum, or null for an empty list. */
export function spread(values: readonly number[]): Spread | null {
  if (values.length === 0) return null;
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length / 2;
  const median = (sorted[Math.ceil(middle) - 1]! + sorted[Math.floor(middle)]!) / 2;
  return { median, min: sorted[0]!, max: sorted.at(-1)! };
}
