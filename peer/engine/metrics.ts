import type { Network, Path } from '../../protocols/network.ts';
import type { MemberPath } from '../../protocols/paths/paths.ts';
import type { Status } from '../../protocols/status/messages.ts';
import type { Scores } from '../../src/config/metrics.ts';
import { MAX_DIRECT_PEERS } from '../../src/config/swarm-config.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import type { UpdateLog } from '../../src/sum/update-log.ts';
import { sequencesByPeer } from '../../src/sum/version-vector.ts';
import type { MemoryUse } from '../../src/system/process-memory.ts';
import type { SumCheck } from '../accumulator/vectors/accumulator-snapshots.ts';
import type { Footprint, PeerReport, Progress, ReportedScores } from '../events/events.ts';
import type { Feeds } from '../feeds/feeds.ts';
import type { Inbox } from '../feeds/inbox.ts';
import type { Members } from '../membership/members.ts';
import type { SplitWatch } from '../membership/split-watch.ts';
import type { Bottleneck } from '../progress/bottleneck.ts';
import type { Counters } from '../progress/counters.ts';
import type { DelayMeter } from '../progress/delay-meter.ts';
import type { SwarmClock } from '../progress/swarm-clock.ts';

/** The minimum interval between progress events. */
const PROGRESS_MS = 1_000;
/** The interval grows with the swarm, so that all peers together emit at most 100 progress events per second. */
const PROGRESS_MS_PER_PEER = 10;
/** In larger swarms, progress events omit the per-peer fields, which would dominate their size. */
const MAX_REPORTED_PEERS = 64;

/** The components that hold a peer's counters and progress. */
export interface Metrics {
  readonly network: Network;
  readonly members: Members;
  readonly split: SplitWatch;
  readonly inbox: Inbox;
  readonly log: UpdateLog;
  readonly feeds: Feeds;
  readonly swarm: SwarmClock;
  readonly delays: DelayMeter;
  readonly counters: Counters;
  readonly bottleneck: Bottleneck;
  /** Returns the memory use of this process. Null if another peer in the same process reports it. */
  readonly memory: (() => MemoryUse) | null;
}

/** The scores that a peer reports. A user's own loop may have none. */
type FinalScores = Partial<Scores & { readonly latentAccuracy: number | null }>;

interface StatusOptions {
  /** Whether the peer has stopped training. */
  readonly stopped: boolean;
  /** Whether the swarm uses the direct topology, and so is small enough to send whole version vectors. */
  readonly isDirect: boolean;
}

/** Builds this peer's status message. It describes the applied updates only after the peer has stopped training. */
export function statusOf(
  metrics: Metrics,
  fields: Omit<Status, 'sentAtMs' | 'samples' | 'addresses' | 'applied' | 'vector'>,
  { stopped, isDirect }: StatusOptions,
): Omit<Status, 'sentAtMs'> {
  const { taken } = metrics.inbox;
  return {
    ...fields,
    samples: metrics.swarm.own,
    addresses: metrics.network.addresses,
    applied: stopped ? { updates: taken.total(), digest: taken.digest() } : null,
    vector: stopped && isDirect ? [...taken.entries()] : null,
  };
}

export function progressIntervalMs(plannedPeers: number): number {
  return Math.max(PROGRESS_MS, PROGRESS_MS_PER_PEER * plannedPeers);
}

/** Returns the scores that events and reports include. */
export function reportedScores({ accuracy, loss, error }: Partial<Scores>): ReportedScores {
  return { accuracy: accuracy ?? null, loss, ...(error !== undefined && { error }) };
}

/** Builds the payload of a `progress` event. */
export function progressOf(metrics: Metrics, scores: FinalScores | null): Progress {
  const { network, members, inbox, swarm, delays, counters } = metrics;
  const { bytesSent, bytesReceived } = network.traffic();
  return {
    round: counters.rounds,
    samples: swarm.own,
    swarmSamples: swarm.samples(),
    samplesPerSecond: counters.samplesPerSecond(),
    loss: counters.loss,
    accuracy: scores?.accuracy ?? null,
    latentAccuracy: scores?.latentAccuracy ?? null,
    bytesSent,
    bytesReceived,
    updateAgeSeconds: delays.ageSeconds(),
    published: publishedBy(network.self, inbox),
    applied: members.contributing() > MAX_REPORTED_PEERS ? null : appliedOfOthers(network.self, inbox.taken.entries()),
    members: members.contributing(),
    lookahead: counters.lookahead,
    ...(counters.gain !== null && { gain: Number(counters.gain.toPrecision(3)) }),
    footprint: footprintOf(metrics),
    clockLeadsMs: members.contributing() > MAX_REPORTED_PEERS ? null : clockLeads(members),
    ...(members.contributing() <= MAX_DIRECT_PEERS && { paths: pathsByName(metrics) }),
    ...(metrics.bottleneck.current && { limit: metrics.bottleneck.current }),
  };
}

/** Returns how this peer is connected to each member that has not left. */
export function memberPaths({ network, members }: Pick<Metrics, 'network' | 'members'>): MemberPath[] {
  return [...members.all()]
    .filter(({ status }) => status?.state !== 'left')
    .map(({ name, status }) => ({
      name,
      shard: status?.shard ?? null,
      path: network.pathTo(name),
      addresses: status?.addresses ?? [],
    }));
}

function pathsByName(metrics: Metrics): Record<PeerName, Path | null> {
  return Object.fromEntries(memberPaths(metrics).map(({ name, path }) => [name, path]));
}

function clockLeads(members: Members): Record<PeerName, number> {
  return Object.fromEntries(
    [...members.all()].flatMap(({ name, failureDetector: { clockLeadMs } }) =>
      clockLeadMs === null ? [] : [[name, clockLeadMs]],
    ),
  );
}

/** Builds the peer's final report, which becomes its row in the summary. */
export function reportOf(
  metrics: Metrics,
  scores: FinalScores,
  sumState: SumCheck,
  rest: Pick<
    PeerReport,
    | 'replicaBytes'
    | 'isCompressed'
    | 'denseBytes'
    | 'file'
    | 'invalidMessages'
    | 'complete'
    | 'cutOff'
    | 'missingShards'
    | 'model'
    | 'departure'
  >,
): PeerReport {
  const { network, inbox, swarm, delays, counters } = metrics;
  const { bytesSent, bytesReceived } = network.traffic();
  const { vector, fingerprint, fingerprintHolds } = sumState;
  return {
    rounds: counters.rounds,
    samples: swarm.own,
    localSteps: counters.localSteps,
    ...(counters.rounds > 0 && { trainingLoss: counters.loss }),
    ...reportedScores(scores),
    latentAccuracy: scores.latentAccuracy ?? scores.accuracy ?? null,
    computeSeconds: counters.computeMs / 1000,
    codecSeconds: counters.codecMs / 1000,
    evaluationSeconds: counters.evaluationMs / 1000,
    blockedSeconds: counters.blockedMs / 1000,
    longestBlockSeconds: counters.longestBlockMs / 1000,
    bytesSent,
    bytesReceived,
    updateAgeSeconds: delays.ageSeconds(),
    published: publishedBy(network.self, inbox),
    applied: appliedOfOthers(network.self, vector),
    deliveries: { ...inbox.deliveries },
    fingerprint,
    fingerprintHolds,
    vector: Object.fromEntries(vector),
    ...rest,
    ...(metrics.bottleneck.overall && { limit: metrics.bottleneck.overall }),
    footprint: footprintOf(metrics),
  };
}

function footprintOf({ network, log, feeds, counters, memory }: Metrics): Footprint {
  const { sentByKind, headBytes } = network.traffic();
  return {
    sentByKind,
    ...(headBytes !== undefined && { headBytes }),
    publishedBytes: counters.publishedBytes,
    publishedPayloadBytes: counters.publishedPayloadBytes,
    logBytes: log.bytes,
    connections: network.connected.size,
    feeds: feeds.count,
    memory: memory?.() ?? null,
  };
}

/** Returns the number of updates that this peer has published under all of its origins. */
function publishedBy(self: PeerName, { taken }: Inbox): number {
  return sequencesByPeer(taken.entries())[self] ?? 0;
}

function appliedOfOthers(self: PeerName, vector: Iterable<readonly [OriginKey, number]>): Record<PeerName, number> {
  const { [self]: _own, ...others } = sequencesByPeer(vector);
  return others;
}
