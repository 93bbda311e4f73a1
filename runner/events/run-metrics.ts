import {
  MAX_LOGGED_NAMES,
  type OwnLoopRun,
  type PeerEvent,
  type PeerReport,
  type Progress,
  type ReportedScores,
} from '../../peer/events/events.ts';
import type { ExchangeSetting } from '../../peer/planner/round-planner.ts';
import type { MetricName } from '../../src/config/metrics.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { type Totals, withEarlierTotals } from './earlier-processes.ts';
import { type EventSink, isRunnerEvent, type RunEvent } from './event-sink.ts';
import { RunWarnings } from './run-warnings.ts';
import { Series } from './series.ts';
import { TrainedSamples } from './trained-samples.ts';
import { TrainingClock } from './training-clock.ts';

/** `appliedShareWhileRunning` ignores this first fraction of `limits.samples`, while peers are still connecting. */
const WATCHED_FROM = 0.05;

/** What the metrics need to know about a run. A user's own training loop has no limit and no built-in evaluation. */
export interface RunOutline {
  readonly peers: number;
  readonly limits?: { readonly samples: number };
  readonly target?: { readonly metric: MetricName; readonly value: number | null };
}

export interface EvaluationPoint {
  readonly atMs: number;
  /** The score in the target's metric, or a logged value. */
  readonly score: number;
  /** Totals for the whole swarm since its first step. Each peer's byte count can be up to a second old. */
  readonly swarmSamples: number;
  readonly swarmBytesSent: number;
}

/** The values that a peer logged under one name. */
export interface LoggedCurve {
  readonly series: Series<EvaluationPoint>;
  /** The latest point, which the series may have skipped. */
  last: EvaluationPoint;
}

/** One point of a peer's progress. Peers report about once per second, and once more when they finish. */
export interface ProgressPoint extends Pick<Progress, 'samples' | 'bytesSent' | 'updateAgeSeconds' | 'footprint'> {
  readonly atMs: number;
}

/** The moment when a peer or the swarm reached the target. */
export interface Convergence {
  readonly atMs: number;
  readonly swarmSamples: number;
  readonly bytesSent: number;
}

/** The exit code of a process, or the signal that killed it. Both are null if the exit was not observed. */
export interface ProcessEnd {
  readonly code: number | null;
  readonly signal: string | null;
}

/** Why training ended. See `RunSummary.stopReason`. */
export type StopReason = Extract<PeerEvent, { type: 'finishing' }>['reason'];

/** The state of one peer, accumulated from its events. */
export interface PeerMetrics {
  readonly index: number;
  /** The name used by the peer's latest process. */
  name: PeerName | null;
  /** Null until the peer reports its shard. */
  shard: number | null;
  /** How many times the peer has started, counted from its events. */
  starts: number;
  /** The counters of earlier processes, or null if the peer has never restarted. */
  earlier: Totals | null;
  backend: string | null;
  parameters: number | null;
  /** See the `ready` event. */
  shardSamples: number | null;
  classCounts: Readonly<Record<string, number>> | undefined;
  progress: Progress | null;
  /** Scores of the latest evaluation. Null before the first one, or if the task lacks the metric. */
  accuracy: number | null;
  loss: number | null;
  error: number | null;
  bytesSent: number;
  /** The part of `bytesSent` that its processes sent before their first steps. */
  startupBytes: number;
  readonly trained: TrainedSamples;
  /** The digest of the run that its latest process has joined. */
  digest: string | null;
  /** When its latest process began to listen. */
  listeningAtMs: number | null;
  /** Its `bytesSent` excludes `startupBytes`. */
  converged: Convergence | null;
  report: PeerReport | null;
  /** Null while the process runs, or if its exit was not reported. */
  exit: ProcessEnd | null;
  /** Whether this peer left while another peer was still training. */
  outlived: boolean;
  /** When this peer started and stopped training, in milliseconds since the epoch. */
  trainingFromMs: number | null;
  trainingToMs: number | null;
  /** Null while it trains, or if it has crashed. */
  stopReason: StopReason | null;
  readonly evaluations: Series<EvaluationPoint>;
  /** What a user's own training loop logged, by name. */
  readonly logged: Map<string, LoggedCurve>;
  /** What it has reported about its final model. See the `result` event. */
  readonly finalScores: Map<string, number>;
  fileBytes: number | null;
  readonly history: Series<ProgressPoint>;
  /** The settings chosen by the planner. Empty for a pinned plan. */
  readonly settings: Series<ExchangeSetting & { readonly atMs: number }>;
}

/** Accumulates the events of all peers for the live view, the summary and the report. */
export class RunMetrics implements EventSink {
  readonly #peers: PeerMetrics[] = [];
  /** The moment when more than half of the peers had seen the swarm's median score reach the target. */
  converged: Convergence | null = null;
  /** When a peer first saw the dense weights of a compressed run reach the target. */
  denseConverged: Omit<Convergence, 'bytesSent'> | null = null;
  readonly clock = new TrainingClock();
  /** When the runner or the first peer started, in milliseconds since the epoch. */
  startedAtMs: number | null = null;
  /** How the first peer of a user's own training loop has described its run. */
  ownLoop: OwnLoopRun | null = null;
  /** The number of planned peers of which the logs of a finished run have no event. */
  missingLogs = 0;
  /** When the last of the first peers had loaded, and when the last peer had its final model. */
  loadedAtMs: number | null = null;
  finishedAtMs: number | null = null;
  readonly warnings = new RunWarnings();
  /** The lowest fraction of other peers' updates that any peer had applied during the run. */
  appliedShareWhileRunning: number | null = null;
  #hasAllEvents = false;
  readonly #watchedFromSamples: number;
  readonly #metric: MetricName | undefined;

  /** @param peers the maximum number of peers, including any that join a simulated run late */
  constructor(run: RunOutline, peers = run.peers) {
    this.#watchedFromSamples = (run.limits?.samples ?? 0) * WATCHED_FROM;
    this.#metric = run.target?.metric;
    this.growTo(peers);
  }

  get peers(): readonly PeerMetrics[] {
    return this.#peers;
  }

  /** Makes room for at least `count` peers. */
  growTo(count: number): void {
    while (this.#peers.length < count) this.#peers.push(newPeer(this.#peers.length));
  }

  event(event: RunEvent): void {
    this.startedAtMs ??= event.atMs;
    if (event.type === 'peer-exited') this.exited(event.index, event);
    else if (event.type === 'run-warning') this.warnings.add(event);
    else if (!isRunnerEvent(event) && event.index !== undefined) this.add(event.index, event);
  }

  end(): void {}

  add(index: number, reported: PeerEvent): void {
    const peer = this.peers[index]!;
    this.startedAtMs ??= reported.atMs;
    this.clock.add(index, reported);
    peer.trained.add(reported);
    if (reported.type === 'listening') this.#addProcess(peer, reported);
    const event = peer.earlier === null ? reported : withEarlierTotals(reported, peer.earlier);
    peer.name = event.peer;
    switch (event.type) {
      case 'restored':
        // The checkpoint restores these two counters, so they must not be added again.
        if (peer.earlier !== null) peer.earlier = { ...peer.earlier, rounds: 0, samples: 0 };
        break;
      case 'member':
        if (event.state === 'left' && peer.trainingToMs === null) this.#outlived(event.member);
        break;
      case 'ready':
        if (this.clock.fromMs === null) this.loadedAtMs = event.atMs;
        peer.shard ??= event.shard;
        peer.backend = event.backend;
        peer.parameters = event.parameters;
        peer.shardSamples = event.shardSamples;
        peer.classCounts = event.classCounts;
        break;
      case 'started':
        peer.trainingFromMs ??= event.atMs;
        // Without a checkpoint, the other peers give it back its samples.
        if (peer.earlier !== null)
          peer.earlier = { ...peer.earlier, samples: Math.max(0, peer.earlier.samples - (event.samples ?? 0)) };
        peer.startupBytes += event.bytesSent ?? 0;
        peer.bytesSent = (peer.earlier?.bytesSent ?? 0) + (event.bytesSent ?? 0);
        break;
      case 'progress':
        this.#addProgress(peer, event.atMs, event.progress);
        break;
      case 'evaluation':
        peer.bytesSent = event.bytesSent;
        this.#addScores(peer, event);
        break;
      case 'logged':
        peer.bytesSent = event.bytesSent;
        this.#addLogged(peer, event);
        break;
      case 'result':
        peer.fileBytes = event.fileBytes ?? peer.fileBytes;
        for (const [name, score] of Object.entries(event.values))
          if (peer.finalScores.size < MAX_LOGGED_NAMES) peer.finalScores.set(name, score);
        break;
      case 'tuned': {
        const { atMs, localSteps, partitions, density } = event;
        peer.settings.add({ atMs, localSteps, partitions, density });
        break;
      }
      case 'compressing':
        if (this.denseConverged === null || event.atMs < this.denseConverged.atMs) this.denseConverged = event;
        break;
      case 'converged':
        this.#addConvergence(peer, event);
        break;
      case 'finishing':
        peer.trainingToMs = event.atMs;
        peer.stopReason = event.reason;
        break;
      case 'warning':
        this.warnings.add(event, index);
        // The peer has stopped permanently. A simulated peer has no process exit that would show this.
        if (event.code === 'TRAINING_DIVERGED') this.exited(index, { code: null, signal: null });
        if (event.code === 'TARGET_LOST') peer.trainingToMs = peer.stopReason = null;
        break;
      case 'finished':
        this.finishedAtMs = event.atMs;
        peer.report = event.report;
        setScores(peer, event.report);
        addPoint(peer, event.atMs, event.report);
        break;
    }
  }

  /** Records that a peer's process exited. The peer counts as lost unless it sent a final report. */
  exited(index: number, { code, signal }: ProcessEnd): void {
    this.peers[index]!.exit = { code, signal };
    this.#settleConvergence();
  }

  /** Call after the last event of some logs. The peers that they lack no longer count toward the majority. */
  noteMissingLogs(plannedPeers: number): void {
    this.missingLogs = this.peers.slice(0, plannedPeers).filter(({ name }) => name === null).length;
    this.#hasAllEvents = true;
    this.#settleConvergence();
  }

  #addProcess(peer: PeerMetrics, { atMs, shard, manifest, run }: Extract<PeerEvent, { type: 'listening' }>): void {
    noteStart(peer, shard);
    // A run may resume with another target.
    if (manifest !== peer.digest && peer.starts > 1) peer.converged = this.denseConverged = null;
    peer.digest = manifest;
    peer.listeningAtMs = atMs;
    if (this.converged !== null) this.#settleConvergence();
    if (run === undefined) return;
    // A late joiner may name more peers than the others.
    this.ownLoop = { ...(this.ownLoop ?? run), peers: Math.max(run.peers, this.ownLoop?.peers ?? 0) };
  }

  #outlived(name: PeerName): void {
    const peer = this.peers.find((each) => each.name === name);
    if (peer !== undefined) peer.outlived = true;
  }

  #addProgress(peer: PeerMetrics, atMs: number, progress: Progress): void {
    peer.progress = progress;
    addPoint(peer, atMs, progress);
    if (progress.applied === null || progress.swarmSamples < this.#watchedFromSamples) return;
    const published = this.peers.map((each) => ({ name: each.name, published: each.progress?.published ?? 0 }));
    const share = appliedShare(peer.name, progress.applied, published);
    if (share !== null) this.appliedShareWhileRunning = Math.min(share, this.appliedShareWhileRunning ?? 1);
  }

  #addScores(peer: PeerMetrics, event: Extract<PeerEvent, { type: 'evaluation' }>): void {
    setScores(peer, event);
    const score = this.#metric === undefined ? null : peer[this.#metric];
    if (score === null) return;
    const { atMs, swarmSamples } = event;
    peer.evaluations.add({ atMs, score, swarmSamples, swarmBytesSent: this.#swarmBytesSent() });
  }

  #addLogged({ logged }: PeerMetrics, { atMs, swarmSamples, values }: Extract<PeerEvent, { type: 'logged' }>): void {
    const swarmBytesSent = this.#swarmBytesSent();
    for (const [name, score] of Object.entries(values)) {
      if (!logged.has(name) && logged.size >= MAX_LOGGED_NAMES) continue;
      const last = { atMs, score, swarmSamples, swarmBytesSent };
      const series = logged.get(name)?.series ?? new Series<EvaluationPoint>();
      series.add(last);
      logged.set(name, { series, last });
    }
  }

  #swarmBytesSent(): number {
    return this.peers.reduce((sum, { bytesSent, startupBytes }) => sum + bytesSent - startupBytes, 0);
  }

  #addConvergence(peer: PeerMetrics, { atMs, swarmSamples, bytesSent }: Convergence): void {
    peer.converged ??= { atMs, swarmSamples, bytesSent: bytesSent - peer.startupBytes };
    this.#settleConvergence();
  }

  /** Finds when a majority of the peers, excluding those that were lost or have left, reached the target. Events may arrive in any order. */
  #settleConvergence(): void {
    const present = this.peers
      .filter(({ name, exit, report }) => (exit === null || report !== null) && (name !== null || !this.#hasAllEvents))
      .filter(({ outlived, converged }) => !outlived || converged !== null);
    const reached = present.flatMap(({ converged }) => converged ?? []).sort((one, other) => one.atMs - other.atMs);
    this.converged = reached[Math.floor(present.length / 2)] ?? null;
  }
}

function newPeer(index: number): PeerMetrics {
  return {
    index,
    name: null,
    shard: null,
    starts: 0,
    earlier: null,
    backend: null,
    parameters: null,
    shardSamples: null,
    classCounts: undefined,
    progress: null,
    accuracy: null,
    loss: null,
    error: null,
    bytesSent: 0,
    startupBytes: 0,
    trained: new TrainedSamples(),
    digest: null,
    listeningAtMs: null,
    converged: null,
    report: null,
    exit: null,
    outlived: false,
    trainingFromMs: null,
    trainingToMs: null,
    stopReason: null,
    evaluations: new Series<EvaluationPoint>(),
    logged: new Map(),
    finalScores: new Map(),
    fileBytes: null,
    history: new Series<ProgressPoint>(),
    settings: new Series<ExchangeSetting & { readonly atMs: number }>(),
  };
}

/** The mean loss over the minibatches of the peer's latest reported round; null before it has trained. */
export function trainingLoss({ report, progress }: PeerMetrics): number | null {
  return report?.trainingLoss ?? (progress !== null && progress.round > 0 ? progress.loss : null);
}

/** Records the start of a peer's process. After a restart, the previous process's counters are carried over. */
function noteStart(peer: PeerMetrics, shard: number | null): void {
  const last = peer.report ?? peer.progress;
  if (peer.starts > 0) {
    peer.earlier = {
      rounds: peer.report?.rounds ?? peer.progress?.round ?? 0,
      samples: last?.samples ?? 0,
      bytesSent: peer.bytesSent,
      bytesReceived: last?.bytesReceived ?? 0,
      footprint: last?.footprint ?? null,
    };
  }
  peer.starts++;
  peer.shard = shard;
  peer.report = null;
  peer.exit = null;
  peer.outlived = false;
  peer.trainingToMs = null;
  peer.stopReason = null;
}

function setScores(peer: PeerMetrics, { accuracy, loss, error }: ReportedScores): void {
  peer.accuracy = accuracy;
  peer.loss = loss ?? null;
  peer.error = error ?? null;
}

function addPoint(peer: PeerMetrics, atMs: number, reported: Progress | PeerReport): void {
  const { samples, bytesSent, updateAgeSeconds, footprint } = reported;
  peer.bytesSent = bytesSent;
  peer.history.add({ atMs, samples, bytesSent, updateAgeSeconds, footprint });
}

/**
 * The fraction of all other peers' published updates that `name` has applied, or null if none were published. Each
 * origin's applied count is capped at its published count, which can be a second out of date.
 */
export function appliedShare(
  name: PeerName | null,
  applied: Readonly<Record<PeerName, number>>,
  published: readonly { readonly name: PeerName | null; readonly published: number }[],
): number | null {
  let all = 0;
  let taken = 0;
  for (const other of published) {
    if (other.name === null || other.name === name) continue;
    all += other.published;
    taken += Math.min(other.published, applied[other.name] ?? 0);
  }
  return all === 0 ? null : taken / all;
}
