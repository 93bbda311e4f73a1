import type { PeerEvent, PeerReport } from '../../peer/events/events.ts';
import type { Traffic } from '../../protocols/network.ts';
import { peerName } from '../../runner/simulator/virtual-peer.ts';
import { POOLED_PREFIX, SITE_PREFIX } from '../../src/support/score-names.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { EntryOf } from './trace.ts';

const PROGRESS_MS = 1000;

type Unstamped<Event> = Event extends unknown ? Omit<Event, 'atMs' | 'peer'> : never;

export interface RankReporterInit {
  readonly rank: number;
  readonly peers: number;
  readonly name: string;
  readonly strategy: string;
  readonly traffic: () => Traffic;
  /** The steps of all ranks so far. */
  readonly swarmSteps: () => number;
  readonly emit: (event: PeerEvent) => void;
}

/** Describes one run of a rank with the events of an own loop's peer, so that summaries, reports and comparisons serve both. */
export class RankReporter {
  steps = 0;
  computeMs = 0;
  hasFinished = false;
  readonly #clock: Clock;
  readonly #init: RankReporterInit;
  readonly #connectedAtMs: number;
  /** What the rank has sent and received in its earlier runs. */
  readonly #earlier: Traffic;
  readonly #blocked = { totalMs: 0, longestMs: 0 };
  #model: EntryOf<'model'> | null = null;
  #startedAtMs: number | null = null;
  #progressAtMs = 0;
  /** What has been logged since the last step. */
  #latestScores: Record<string, number> = {};

  constructor(clock: Clock, init: RankReporterInit) {
    this.#clock = clock;
    this.#init = init;
    this.#connectedAtMs = clock.nowMs();
    this.#earlier = init.traffic();
  }

  /** A script may exchange tensors before it has a model, so the events go back to the start. */
  describe(model: EntryOf<'model'> = { type: 'model', parameters: 0 }): void {
    if (this.#model !== null) return;
    this.#model = model;
    const { rank: shard, peers, name, strategy } = this.#init;
    const { type: _, ...described } = model;
    const run = { name, peers, ...described };
    this.#emit({ type: 'listening', manifest: strategy, run, shard, addresses: [] }, this.#connectedAtMs);
    const { parameters } = model;
    this.#emit({ type: 'ready', shard, backend: 'pytorch', parameters, shardSamples: 0, testSamples: null });
  }

  /** Call before each step. */
  start(): void {
    if (this.#startedAtMs !== null) return;
    this.describe();
    this.#startedAtMs = this.#progressAtMs = this.#clock.nowMs();
    const { bytesSent } = this.#counters();
    this.#emit({ type: 'started', members: this.#init.peers, samples: 0, swarmSamples: 0, bytesSent });
  }

  countStep(): void {
    this.steps++;
    this.#latestScores = {};
    const nowMs = this.#clock.nowMs();
    if (nowMs < this.#progressAtMs + PROGRESS_MS) return;
    this.#progressAtMs = nowMs;
    const progress = {
      ...this.#counters(),
      round: this.steps,
      swarmSamples: this.#init.swarmSteps(),
      samplesPerSecond: (1000 * this.steps) / (nowMs - this.#startedAtMs!),
      loss: 0,
      lookahead: 'none',
      members: this.#init.peers,
      applied: null,
      clockLeadsMs: null,
    };
    this.#emit({ type: 'progress', progress });
  }

  countWait(ms: number): void {
    this.#blocked.totalMs += ms;
    this.#blocked.longestMs = Math.max(this.#blocked.longestMs, ms);
  }

  log(values: Record<string, number>, weight?: number): void {
    if (this.hasFinished) {
      this.#emit({ type: 'result', values, fileBytes: null });
      return;
    }
    this.describe();
    this.#latestScores = { ...this.#latestScores, ...values };
    const counters = { step: this.steps, swarmSamples: this.#init.swarmSteps(), bytesSent: this.#counters().bytesSent };
    this.#emit({ type: 'logged', ...counters, values, weight });
  }

  logEvaluation({ pooled, own, weight }: EntryOf<'evaluation'>): void {
    const named = (prefix: string, scores: object) =>
      Object.entries(scores).map(([name, score]) => [prefix + name, score]);
    this.log(Object.fromEntries([...named(POOLED_PREFIX, pooled), ...named(SITE_PREFIX, own)]), weight);
  }

  warn(warning: EntryOf<'warning'>): void {
    this.#emit(warning);
  }

  /** @param fingerprint Null for a script that does not join, whose weights are not known. */
  finish(fingerprint: string | null): void {
    if (this.hasFinished) return;
    this.start();
    this.hasFinished = true;
    const report: PeerReport = {
      ...this.#counters(),
      rounds: this.steps,
      localSteps: this.steps,
      file: null,
      replicaBytes: 0,
      denseBytes: Float32Array.BYTES_PER_ELEMENT * this.#model!.parameters,
      computeSeconds: this.computeMs / 1000,
      codecSeconds: 0,
      evaluationSeconds: 0,
      blockedSeconds: this.#blocked.totalMs / 1000,
      longestBlockSeconds: this.#blocked.longestMs / 1000,
      applied: {},
      fingerprint: fingerprint ?? '',
      fingerprintHolds: true,
      vector: {},
      model: fingerprint === null ? 'unknown' : 'shared',
      invalidMessages: 0,
    };
    this.#emit({ type: 'finishing', reason: 'done' });
    this.#emit({ type: 'finished', report });
    if (fingerprint === null && Object.keys(this.#latestScores).length > 0) this.log(this.#latestScores);
  }

  #counters() {
    const traffic = this.#init.traffic();
    const bytesSent = traffic.bytesSent - this.#earlier.bytesSent;
    const bytesReceived = traffic.bytesReceived - this.#earlier.bytesReceived;
    const unknown = { accuracy: null, latentAccuracy: null, updateAgeSeconds: null, footprint: null };
    return { ...unknown, samples: this.steps, published: 0, bytesSent, bytesReceived };
  }

  #emit(event: Unstamped<PeerEvent>, atMs = this.#clock.nowMs()): void {
    this.#init.emit({ atMs, peer: peerName(this.#init.rank), ...event });
  }
}
