import type { Footprint, PeerEvent, PeerReport, Progress, Quantiles, ToldScores } from '../../peer/events/events.ts';
import type { ExchangeSetting } from '../../peer/replica/publisher.ts';
import type { Manifest } from '../../src/manifest.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { MetricName } from '../../src/tasks/metrics.ts';
import { countedOn, type Totals } from './earlier-processes.ts';
import { type EventSink, isOfRunner, type RunEvent } from './event-sink.ts';

/** From this share of `limits.samples` on, `appliedShareWhileRunning` is watched: before it, peers still meet. */
const WATCHED_FROM = 0.05;

export interface EvaluationPoint {
  readonly atMs: number;
  /** In the target's metric. */
  readonly score: number;
  /** Of the whole swarm at that moment; bytes as last told by each peer, up to a second before. */
  readonly swarmSamples: number;
  readonly swarmBytesSent: number;
}

/** What a peer told of itself about once a second, and last with its report. */
export interface ProgressPoint {
  readonly atMs: number;
  readonly samples: number;
  readonly bytesSent: number;
  readonly updateAgeSeconds: Quantiles | null;
  readonly footprint: Footprint | null;
}

/** A moment at which a peer, or the swarm, had reached the target. */
export interface Convergence {
  readonly atMs: number;
  readonly swarmSamples: number;
  readonly bytesSent: number;
}

/** How a process ended: with a status or by a signal. Both are null where nobody saw it. */
export interface ProcessEnd {
  readonly code: number | null;
  readonly signal: string | null;
}

/** What is known of one peer, from its events. */
export interface PeerMetrics {
  readonly index: number;
  /** Of its latest process. */
  name: PeerName | null;
  /** Null before it has told. */
  shard: number | null;
  /** How often it was started, as far as it told. */
  starts: number;
  /** Null before it was started again. */
  earlier: Totals | null;
  backend: string | null;
  parameters: number | null;
  progress: Progress | null;
  /** Of the latest evaluation; null where none was told, or the task has no such metric. */
  accuracy: number | null;
  loss: number | null;
  error: number | null;
  bytesSent: number;
  converged: Convergence | null;
  report: PeerReport | null;
  /** How its process ended; null while it runs, or where nobody told. */
  exit: ProcessEnd | null;
  /** Somebody who trained on heard that it left. */
  outlived: boolean;
  /** Its first round's begin and the end of its training, in milliseconds since the epoch. */
  trainingFromMs: number | null;
  trainingToMs: number | null;
  readonly evaluations: Series<EvaluationPoint>;
  readonly course: Series<ProgressPoint>;
  /** Where `exchange.control` is `auto`. */
  readonly settings: Series<ExchangeSetting & { readonly atMs: number }>;
}

/** Takes in all peers' events and keeps what the live view, the summary and the report are made of. */
export class RunMetrics implements EventSink {
  readonly peers: readonly PeerMetrics[];
  /** When more than half of the peers had seen the swarm's median reach the target. */
  converged: Convergence | null = null;
  /** First round's begin and last sign of training, in milliseconds since the epoch. */
  trainingFromMs: number | null = null;
  trainingToMs: number | null = null;
  #finishing = false;
  /** The least share of the others' published updates that a peer had applied; see `Summary`. */
  appliedShareWhileRunning: number | null = null;
  readonly #watchedFromSamples: number;
  readonly #metric: MetricName;

  /** @param peers how many there may be, those that come late to a simulated run included */
  constructor(manifest: Manifest, peers = manifest.peers) {
    this.#watchedFromSamples = manifest.limits.samples * WATCHED_FROM;
    this.#metric = manifest.target.metric;
    this.peers = Array.from({ length: peers }, (_, index) => ({
      index,
      name: null,
      shard: null,
      starts: 0,
      earlier: null,
      backend: null,
      parameters: null,
      progress: null,
      accuracy: null,
      loss: null,
      error: null,
      bytesSent: 0,
      converged: null,
      report: null,
      exit: null,
      outlived: false,
      trainingFromMs: null,
      trainingToMs: null,
      evaluations: new Series<EvaluationPoint>(),
      course: new Series<ProgressPoint>(),
      settings: new Series<ExchangeSetting & { readonly atMs: number }>(),
    }));
  }

  event(event: RunEvent): void {
    if (event.type === 'peer-exited') this.exited(event.index, event);
    else if (!isOfRunner(event) && event.index !== undefined) this.add(event.index, event);
  }

  end(): void {}

  add(index: number, told: PeerEvent): void {
    const peer = this.peers[index]!;
    if (told.type === 'listening') startAgain(peer, told.shard);
    const event = peer.earlier === null ? told : countedOn(told, peer.earlier);
    peer.name = event.peer;
    switch (event.type) {
      case 'restored':
        // These go on from the checkpoint.
        if (peer.earlier !== null) peer.earlier = { ...peer.earlier, rounds: 0, samples: 0 };
        break;
      case 'member':
        if (event.state === 'left' && peer.trainingToMs === null) this.#outlived(event.member);
        break;
      case 'ready':
        peer.shard ??= event.shard;
        peer.backend = event.backend;
        peer.parameters = event.parameters;
        break;
      case 'started':
        this.trainingFromMs ??= event.atMs;
        peer.trainingFromMs ??= event.atMs;
        break;
      case 'progress':
        this.#addProgress(peer, event.atMs, event.progress);
        break;
      case 'evaluation':
        peer.bytesSent = event.bytesSent;
        this.#addScores(peer, event);
        break;
      case 'tuned': {
        const { atMs, localSteps, partitions, density } = event;
        peer.settings.add({ atMs, localSteps, partitions, density });
        break;
      }
      case 'converged':
        this.#addConvergence(peer, event);
        break;
      case 'finishing':
        this.#finishing = true;
        this.trainingToMs = event.atMs;
        peer.trainingToMs = event.atMs;
        break;
      case 'warning':
        // The peer has stopped for good. A simulated one has no process whose exit would show that.
        if (event.code === 'TRAINING_DIVERGED') this.exited(index, { code: null, signal: null });
        break;
      case 'finished':
        peer.report = event.report;
        takeScores(peer, event.report);
        addPoint(peer, event.atMs, event.report);
        break;
    }
  }

  /** A peer's process has ended. Without a final report before it, the peer is lost. */
  exited(index: number, { code, signal }: ProcessEnd): void {
    this.peers[index]!.exit = { code, signal };
    this.#settleConvergence();
  }

  #outlived(name: PeerName): void {
    const peer = this.peers.find((each) => each.name === name);
    if (peer !== undefined) peer.outlived = true;
  }

  #addProgress(peer: PeerMetrics, atMs: number, progress: Progress): void {
    peer.progress = progress;
    if (!this.#finishing) this.trainingToMs = atMs;
    addPoint(peer, atMs, progress);
    if (progress.applied === null || progress.swarmSamples < this.#watchedFromSamples) return;
    const published = this.peers.map((each) => ({ name: each.name, published: each.progress?.published ?? 0 }));
    const share = appliedShare(peer.name, progress.applied, published);
    if (share !== null) this.appliedShareWhileRunning = Math.min(share, this.appliedShareWhileRunning ?? 1);
  }

  #addScores(peer: PeerMetrics, event: Extract<PeerEvent, { type: 'evaluation' }>): void {
    takeScores(peer, event);
    const score = peer[this.#metric];
    if (score === null) return;
    const { atMs, swarmSamples } = event;
    const swarmBytesSent = this.peers.reduce((sum, { bytesSent }) => sum + bytesSent, 0);
    peer.evaluations.add({ atMs, score, swarmSamples, swarmBytesSent });
  }

  #addConvergence(peer: PeerMetrics, { atMs, swarmSamples, bytesSent }: Convergence): void {
    peer.converged ??= { atMs, swarmSamples, bytesSent };
    this.#settleConvergence();
  }

  /** Who is lost has no vote: the others are the swarm. Events may come in any order. */
  #settleConvergence(): void {
    const present = this.peers.filter(({ exit, report }) => exit === null || report !== null);
    const reached = present.flatMap(({ converged }) => converged ?? []).sort((one, other) => one.atMs - other.atMs);
    this.converged = reached[Math.floor(present.length / 2)] ?? null;
  }
}

/** The mean loss over the minibatches of the peer's latest reported round; null before it has trained. */
export function trainingLoss({ report, progress }: PeerMetrics): number | null {
  return report?.trainingLoss ?? (progress !== null && progress.round > 0 ? progress.loss : null);
}

/** A new process takes the place of the one before. */
function startAgain(peer: PeerMetrics, shard: number | null): void {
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
}

function takeScores(peer: PeerMetrics, { accuracy, loss, error }: ToldScores): void {
  peer.accuracy = accuracy;
  peer.loss = loss ?? null;
  peer.error = error ?? null;
}

function addPoint(peer: PeerMetrics, atMs: number, told: Progress | PeerReport): void {
  const { samples, bytesSent, updateAgeSeconds, footprint } = told;
  peer.bytesSent = bytesSent;
  peer.course.add({ atMs, samples, bytesSent, updateAgeSeconds, footprint });
}

/**
 * The share of all other peers' published updates that `name` has applied, in [0, 1]; null where none is published.
 * An origin's applied updates count up to what it had said it published, since that may be a second old.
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

/** The most points kept of a curve: more than a chart can show, and a bound on a month-long run. */
export const MAX_POINTS = 4096;

/** A growing curve in bounded memory: when full, every second point goes, and from then on every second comes. */
export class Series<T> {
  readonly points: T[] = [];
  #stride = 1;
  #seen = 0;

  add(point: T): void {
    if (this.#seen++ % this.#stride !== 0) return;
    if (this.points.length === MAX_POINTS) {
      for (let kept = 1; 2 * kept < MAX_POINTS; kept++) this.points[kept] = this.points[2 * kept]!;
      this.points.length = MAX_POINTS / 2;
      this.#stride *= 2;
    }
    this.points.push(point);
  }
}
