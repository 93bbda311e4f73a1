import { describeTransfer } from '../../peer/events/describe-transfer.ts';
import { describePeer } from '../../peer/events/event-reporter.ts';
import type { PeerEvent } from '../../peer/events/events.ts';
import { describeEstimate } from '../../peer/planner/estimate.ts';
import { formatBytes, formatCount, formatQuantity, formatSeconds } from '../../src/support/format.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { SidecarResult } from '../sidecar/finishing/loop-ending.ts';
import type { StartSource } from '../sidecar/joining/loop-startup.ts';
import type { Activity } from '../sidecar/sidecar.ts';
import type { CompressedReplica } from '../sidecar/syncing/loop-compression.ts';

/** The first progress line comes early, so that the user sees the exchange work. The others must not flood the log. */
const FIRST_PROGRESS_MS = 10_000;
const PROGRESS_MS = 60_000;

const MEMBER_CHANGES = { left: 'has left the swarm', silent: 'is not responding', back: 'is back' };

export type LogLevel = 'info' | 'warning';

/** What the first line states about a peer that has joined. */
export interface Joined {
  readonly name: string | undefined;
  readonly state: string | undefined;
  readonly shard: number;
  readonly peers: number;
  readonly source: StartSource;
}

/** Writes the lines that the user of an own loop sees: one on joining, periodic ones, one at the end, and warnings. */
export class LoopLog {
  /** The codes of all warnings so far. */
  readonly warnings = new Set<string>();
  readonly #clock: Clock;
  readonly #write: (level: LogLevel, line: string) => void;
  #joinedMs = 0;
  #isTraining = false;
  #hasEstimated = false;
  #cancelProgress = () => {};

  constructor(clock: Clock, write: (level: LogLevel, line: string) => void) {
    this.#clock = clock;
    this.#write = write;
  }

  readonly warn = (line: string): void => this.#write('warning', line);

  event(event: PeerEvent): void {
    if (event.type === 'warning') {
      this.warnings.add(event.code);
      this.warn(event.message);
    } else if (event.type === 'waiting') {
      const problem = event.problem === undefined ? '' : ` (${event.problem})`;
      this.warn(`waiting for peers: ${event.members} of ${event.planned} have joined${problem}`);
    } else if (event.type === 'transfer') {
      this.#write('info', describeTransfer(event));
    } else if (event.type === 'member' && event.state !== 'joined' && this.#isTraining) {
      this.#write('info', `${describePeer(event)} ${MEMBER_CHANGES[event.state]}`);
    } else if (event.type === 'finishing') {
      this.#isTraining = false;
    } else if (event.type === 'forwarding') {
      const once = `uploading each update once, to the forwarder ${event.forwarder}`;
      this.#write('info', event.forwarder === null ? 'uploading updates to every peer again' : once);
    }
  }

  /** Writes the first line, and starts the periodic ones. */
  joined(joined: Joined, activity: () => Activity): void {
    const { name, shard, peers } = joined;
    const first = activity();
    const run = name === undefined ? '' : ` ${JSON.stringify(name)}`;
    const place = `joined${run} as shard ${shard} of ${peers}, ${reachText(first, peers)}`;
    this.#write('info', `${place}; ${sourceText(joined, formatCount(first.step))}`);
    this.#joinedMs = this.#clock.nowMs();
    this.#isTraining = true;
    const schedule = (before: Activity, intervalMs: number) => {
      this.#cancelProgress = this.#clock.after(intervalMs, () => {
        const now = activity();
        this.#write('info', progressLine(before, now, intervalMs, peers));
        if (intervalMs === PROGRESS_MS) this.#writeEstimate(now);
        schedule(now, PROGRESS_MS);
      });
    };
    schedule(first, FIRST_PROGRESS_MS);
  }

  /** See `FinishedSite`. */
  outlastedSite(): void {
    const problem =
      "the sites' data differs, so the model omits the steps that this peer took after the end of the run";
    this.#write('info', `${problem}; end the loop once swarm.done is true`);
  }

  /** Writes the last line. */
  ended({ report, isComplete, compressed }: SidecarResult): void {
    this.#cancelProgress();
    const seconds = (this.#clock.nowMs() - this.#joinedMs) / 1000;
    const work = `${formatQuantity(report.localSteps, 'step')} in ${formatSeconds(seconds)}`;
    const costs = `sent ${formatBytes(report.bytesSent)}, ${blockedText(report.blockedSeconds / seconds)}`;
    const warnings = this.warnings.size === 0 ? '' : `; warnings: ${[...this.warnings].join(', ')}`;
    if (report.model === 'own') {
      this.#write(
        'info',
        `left after ${work} because ${report.departure}; ${costs}; the model is this peer's own replica${warnings}`,
      );
      return;
    }
    const model = isComplete ? `shared model ${report.fingerprint}` : 'the models of the peers may differ';
    this.#write(
      'info',
      `finished ${work}, ${costs}; ${model}${compressed === null ? '' : replicaText(compressed)}${warnings}`,
    );
  }

  close(): void {
    this.#cancelProgress();
  }

  #writeEstimate({ estimate }: Activity): void {
    // Until an update has been timed, the link counts as unlimited.
    if (this.#hasEstimated || !estimate || !Number.isFinite(estimate.bits)) return;
    this.#hasEstimated = true;
    const { bits, plan, speedUp } = describeEstimate(estimate);
    const outlook = `the estimated speed-up over one machine is ${speedUp}`;
    this.#write('info', `the link allows ${bits}, and this peer sends ${plan}; ${outlook}`);
  }
}

function sourceText({ source, state }: Joined, step: string): string {
  switch (source.kind) {
    case 'own':
      return `starting at step ${step} with this peer's weights`;
    case 'shard':
      return `starting at step ${step} with the weights of shard ${source.shard}`;
    case 'swarm':
      return `continuing at step ${step} with the weights of the swarm`;
    case 'checkpoint':
      return `resumed from ${state} at step ${step}`;
  }
}

function progressLine(before: Activity, now: Activity, intervalMs: number, peers: number): string {
  const upload = `uploading ${formatBytes((1000 * (now.bytesSent - before.bytesSent)) / intervalMs)}/s`;
  const blocked = blockedText((now.blockedMs - before.blockedMs) / intervalMs);
  // A simulated sidecar measures no time.
  const busy = now.busyMs === 0 ? '' : `, sidecar busy ${percentOf((now.busyMs - before.busyMs) / intervalMs)}`;
  const line = `step ${formatCount(now.step)}: ${reachText(now, peers)}, ${upload}, ${blocked}${busy}`;
  if (now.localSteps > 0) return now.estimate?.limit ? `${line}; limited by the ${now.estimate.limit}` : line;
  return `${line}; no step has been counted yet, so call swarm.step() if the loop is already training`;
}

function replicaText({ sparsity, bits }: CompressedReplica): string {
  const quantized = bits === null ? '' : ` and quantized to ${bits} bits`;
  return `; this peer's replica of it is ${Math.round(100 * sparsity)}% zeros${quantized}`;
}

function reachText({ peersInReach }: Activity, peers: number): string {
  return peersInReach === 1 ? 'training alone' : `${peersInReach} of ${Math.max(peers, peersInReach)} peers in reach`;
}

function blockedText(share: number): string {
  return `blocked ${percentOf(share)} of the time`;
}

function percentOf(share: number): string {
  return `${Math.round(100 * Math.min(1, share || 0))}%`;
}
