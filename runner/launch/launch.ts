import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PeerEvent } from '../../peer/events/events.ts';
import { configError, peerFailed } from '../../src/support/errors.ts';
import { formatCount } from '../../src/support/format.ts';
import { Notifier } from '../../src/support/notifier.ts';
import { peerEventSchema } from '../events/event-schema.ts';
import { type PeerMetrics, RunMetrics } from '../events/run-metrics.ts';
import type { Workload } from '../results/workload.ts';
import type { Entry } from './host/protocol.ts';
import { type LaunchRecord, peerCountOf } from './launch-record.ts';
import { LaunchedPeer, type Setback } from './launched-peer.ts';

/** The subfolder of a run with the copies of its journals, and with the files that a script has saved. */
export const HOSTS_FOLDER = 'hosts';
/** Tells later commands, and those that follow the run now, that the user has stopped it. */
const STOPPED_FILE = join(HOSTS_FOLDER, 'stopped');

/** Returns the workload of a launch from its local folder. Throws CONFIG_INVALID. */
export type OpenWorkload = (folder: string, record: LaunchRecord) => Promise<Workload>;

export interface Collected {
  /** Whether this machine has the run's results. */
  readonly hasResults: boolean;
  /** Whether all peers have ended, their results have been fetched, and the secrets have been removed. */
  readonly isComplete: boolean;
}

export type PeerState =
  'queued' | 'starting' | 'training' | 'finishing' | 'finished' | 'stopped' | 'interrupted' | 'failed' | 'unreachable';

/** What `murmur status` prints. */
export interface LaunchStatus {
  readonly peers: readonly { readonly shard: number; readonly host: string; readonly state: PeerState }[];
  /** What stands in the run's way, and what to do next. */
  readonly notices: readonly string[];
  readonly isReachable: boolean;
  /** Whether this machine has all of its results. */
  readonly isFetched: boolean;
}

/**
 * The state of a launch, as far as its journals have been read. The launcher and every later command use it alike, over ssh
 * and under a scheduler.
 */
export abstract class Launch<Record extends LaunchRecord = LaunchRecord> implements AsyncDisposable {
  readonly folder: string;
  readonly record: Record;
  readonly workload: Workload;
  /** By shard. */
  readonly peers: readonly LaunchedPeer[];
  readonly metrics: RunMetrics;
  readonly changes = new Notifier();
  /** Why training could not start. */
  readonly failures: Error[] = [];
  /** The hosts' warnings, and a line about each restart that has lost progress. They are repeated at the end. */
  readonly warnings = new Set<string>();
  /** Called with each new line of a peer's output, and with each notice. */
  onOutput = (_shard: number, _text: string): void => {};
  notify = (_line: string): void => {};
  /** Whether this process has asked the peers to stop, or to give up before training. */
  protected isStopping = false;
  protected isAborting = false;

  /** The local copies of the journals. */
  abstract readonly mirrors: readonly string[];
  /** Whether a peer that can be reached runs, or waits to be started. */
  abstract readonly isRunning: boolean;
  /** Whether no process runs, as far as is known. */
  abstract readonly isOver: boolean;
  /** Whether it is over, and nothing will be restarted. */
  abstract readonly hasEnded: boolean;

  protected constructor(folder: string, record: Record, workload: Workload) {
    this.folder = folder;
    this.record = record;
    this.workload = workload;
    this.peers = Array.from({ length: peerCountOf(record) }, () => new LaunchedPeer());
    this.metrics = new RunMetrics(workload.outline, this.peers.length);
    mkdirSync(join(folder, HOSTS_FOLDER), { recursive: true });
  }

  /** Reads the rest of the journals, without waiting for more. */
  abstract refresh(): Promise<void>;

  /** Resolves when the run has ended, or the signal aborts. */
  abstract follow(detach: AbortSignal): Promise<void>;

  /**
   * Fetches the results of what has ended, and only then removes what is no longer needed there. It reports what is left,
   * and writes `events.jsonl` and each peer's output. Calling it again only does what is still to do.
   */
  abstract collect(): Promise<Collected>;

  /** Call after `refresh`. */
  abstract status(): LaunchStatus;

  /** Releases what it has created to reach the run. */
  async [Symbol.asyncDispose](): Promise<void> {}

  get hasTrained(): boolean {
    // A peer that is stopped while it waits for the others reports a start, but no step.
    const wasAborted = ({ report }: PeerMetrics) =>
      (this.failures.length > 0 || this.isAborting) && report?.samples === 0;
    return this.metrics.peers.some((peer) => peer.trainingFromMs !== null && !wasAborted(peer));
  }

  /** Whether a scheduler has yet to start the first peer. */
  get isQueued(): boolean {
    return false;
  }

  /** Whether this process has asked the peers to end the run. */
  get isEnding(): boolean {
    return this.isStopping || this.isAborting;
  }

  get wasStopped(): boolean {
    return this.isStopping || this.isMarkedAsStopped;
  }

  protected get isMarkedAsStopped(): boolean {
    return existsSync(join(this.folder, STOPPED_FILE));
  }

  /** The shards that have trained to the end of the run and exited normally. */
  get finishedShards(): number[] {
    const isFinished = ({ index, exit, report }: PeerMetrics) =>
      exit !== null &&
      report !== null &&
      report.model !== 'own' &&
      this.workload.launch.cleanCodes.includes(exit.code) &&
      !this.peers[index]!.wasInterrupted;
    return this.metrics.peers.filter(isFinished).map(({ index }) => index);
  }

  /** Whether the run has ended early, with checkpoints from which it can go on. */
  get isResumable(): boolean {
    const needed = this.workload.launch.neededPeers(this.peers.length);
    return (this.hasTrained || this.record.isResumed) && (this.wasStopped || this.finishedShards.length < needed);
  }

  /** Asks the peers to stop. The run has to be followed meanwhile. */
  stop(): void {
    this.isStopping = true;
    this.changes.notify();
    try {
      writeFileSync(join(this.folder, STOPPED_FILE), '');
    } catch {
      // The peers record the stop too, so a full disk here must not prevent it.
    }
  }

  /** Stops the run, and resolves when it has ended. */
  stopAndWait(): Promise<void> {
    this.stop();
    return this.follow(new AbortController().signal);
  }

  /** Returns the path of a journal's local copy. */
  protected mirrorOf(index: number): string {
    return join(this.folder, HOSTS_FOLDER, `${index}.journal`);
  }

  /** Called with each valid event of a peer. */
  protected onEvent(_event: PeerEvent): void {}

  /** Call once with each entry of each journal. */
  protected read(host: string, entry: Entry): void {
    switch (entry.type) {
      case 'start':
        this.peers[entry.shard]!.start();
        break;
      case 'output':
        this.onOutput(entry.shard, entry.text);
        break;
      case 'notice':
        if (entry.text.startsWith('warning: ')) this.warnings.add(entry.text);
        this.notify(entry.text);
        break;
      case 'exit':
        this.metrics.exited(entry.shard, entry);
        this.peers[entry.shard]!.exit(entry, this.workload.launch.isCrash(entry.code));
        break;
      case 'failure':
        this.#readFailure(host, entry);
        break;
      case 'event':
        this.#readEvent(host, entry);
        break;
    }
    this.changes.notify();
  }

  #readFailure(host: string, { field, problem, hint }: Extract<Entry, { type: 'failure' }>): void {
    const error =
      field === null
        ? peerFailed(`on ${host}`, problem, `any output is in ${this.folder}`)
        : configError(field, problem, hint);
    if (this.hasTrained) this.notify(error.message);
    else this.failures.push(error);
  }

  #readEvent(host: string, { shard, event: given }: Extract<Entry, { type: 'event' }>): void {
    const event = peerEventSchema.safeParse(given).data;
    if (event === undefined) return;
    this.metrics.add(shard, event);
    this.onEvent(event);
    if (event.type === 'warning' && this.workload.heading !== null) this.notify(`[${shard}] ${event.message}`);
    const setback = this.peers[shard]!.record(event);
    if (setback === null) return;
    const line = `warning: [${shard}] on ${host} ${describeSetback(setback, this.workload.unit)}`;
    this.warnings.add(line);
    this.notify(line);
  }
}

function describeSetback({ before, after, hasCheckpoint }: Setback, unit: string): string {
  const counts = `the swarm had trained on ${formatCount(before)} ${unit}, and continues from ${formatCount(after)}`;
  return `has lost progress ${hasCheckpoint ? 'since its last checkpoint' : 'because it had no checkpoint'}: ${counts}`;
}
