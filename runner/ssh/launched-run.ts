import { setMaxListeners } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { configError, MurmurError } from '../../src/support/errors.ts';
import { Notifier } from '../../src/support/notifier.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { peerEventSchema } from '../local/event-schema.ts';
import { type PeerMetrics, RunMetrics } from '../sinks/run-metrics.ts';
import { readManifest } from '../trainer/manifest-file.ts';
import { CLEAN_CODES, type Entry } from './agent/protocol.ts';
import { FollowedHost } from './followed-host.ts';
import { type LaunchRecord, readLaunchRecord } from './launch-record.ts';
import { RemoteFolder } from './remote-folder.ts';
import { RemoteHost } from './remote-host.ts';

/** The subfolder of a run with its hosts' journals, and with the files that they have saved. */
export const HOSTS_FOLDER = 'hosts';

/** The state of a launch, as far as its hosts' journals have been read. The launcher and every later command use it alike. */
export class LaunchedRun {
  readonly folder: string;
  readonly record: LaunchRecord;
  /** Null for a script. */
  readonly manifest: Manifest | null;
  readonly hosts: readonly FollowedHost[];
  readonly metrics: RunMetrics;
  readonly changes = new Notifier();
  /** Why training could not start. */
  readonly failures: Error[] = [];
  /** Called with each new line of a peer's output, and with each notice. */
  onOutput = (_shard: number, _text: string): void => {};
  notify = (_line: string): void => {};
  #isStopping = false;
  #isAborting = false;

  private constructor(folder: string, record: LaunchRecord, manifest: Manifest | null) {
    this.folder = folder;
    this.record = record;
    this.manifest = manifest;
    this.metrics = new RunMetrics(
      manifest ?? { peers: 0 },
      1 + Math.max(...record.hosts.flatMap(({ shards }) => shards)),
    );
    this.hosts = record.hosts.map(
      ({ name, folder: path, shards }, index) =>
        new FollowedHost(new RemoteFolder(new RemoteHost(name, record.ssh, record.timeoutSeconds), path), {
          shards,
          journal: journalOf(record),
          mirror: join(folder, HOSTS_FOLDER, `${index}.journal`),
          onEntry: (entry) => this.#read(name, entry),
          notify: (line) => this.notify(line),
        }),
    );
  }

  /** Reads what is known locally. Throws CONFIG_INVALID. */
  static async open(folder: string): Promise<LaunchedRun> {
    const record = await readLaunchRecord(folder);
    const run = new LaunchedRun(
      folder,
      record,
      record.kind === 'trainer' ? await readManifest(join(folder, 'manifest.json')) : null,
    );
    mkdirSync(join(folder, HOSTS_FOLDER), { recursive: true });
    for (const host of run.hosts) host.replay();
    return run;
  }

  get hasTrained(): boolean {
    // A peer that is stopped while it waits for the others reports a start, but no step.
    const wasAborted = ({ report }: PeerMetrics) => this.failures.length > 0 && report?.samples === 0;
    return this.metrics.peers.some((peer) => peer.trainingFromMs !== null && !wasAborted(peer));
  }

  /** Whether this process has asked the hosts to end the run. */
  get isEnding(): boolean {
    return this.#isStopping || this.#isAborting;
  }

  get wasStopped(): boolean {
    return this.#isStopping || this.hosts.some(({ ended }) => ended?.wasStopped);
  }

  /** The shards that have finished the run and exited normally. */
  get finishedShards(): number[] {
    const { peers } = this.metrics;
    return peers.flatMap(({ index, exit, report }) =>
      exit && report && report.model !== 'own' && CLEAN_CODES[this.record.kind].includes(exit.code) ? index : [],
    );
  }

  /** Asks each host once for the rest of its journal. */
  async refresh(): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.isOver || host.connect(false)));
  }

  /**
   * Resolves when every host has ended or has been given up.
   *
   * @param revive Starts a host's agent again, and returns whether it has.
   */
  async follow(detach: AbortSignal, revive?: (host: FollowedHost) => Promise<boolean>): Promise<void> {
    setMaxListeners(0, detach);
    const followHost = async (host: FollowedHost) => {
      const hasDied = () =>
        host.gone !== null &&
        host.ended === null &&
        this.hasTrained &&
        !this.wasStopped &&
        this.finishedShards.length === 0;
      do await host.follow(() => this.#waitsForLostHosts, detach);
      while (!detach.aborted && hasDied() && (await revive?.(host)));
      if (detach.aborted || this.hasTrained || this.isEnding) return;
      // The others would wait for this host.
      if (host.ended !== null) this.#abort();
      else
        this.fail(
          host.folder.host.failure({ status: null, message: host.lost ?? (host.gone || 'its agent has exited') }),
        );
    };
    await Promise.all(this.hosts.map(followHost));
  }

  stop(): void {
    this.#isStopping = true;
    for (const host of this.hosts) host.request('stop');
    this.changes.notify();
  }

  /** Stops a run that cannot start. */
  fail(error: Error): void {
    this.failures.push(error);
    this.#abort();
  }

  /** This process may have missed the start of training, so each host decides from its own journal. */
  #abort(): void {
    this.#isAborting = true;
    if (!this.#isStopping) for (const host of this.hosts) host.request('abort');
    this.changes.notify();
  }

  /** If all hosts are lost before any has ended, the fault may be in this machine's own connection. */
  get #waitsForLostHosts(): boolean {
    const isAnyRunning = this.hosts.some(({ isOver, lost }) => !isOver && lost === null);
    return this.hasTrained && !this.wasStopped && (isAnyRunning || this.finishedShards.length === 0);
  }

  #read(host: string, entry: Entry): void {
    if (entry.type === 'output') this.onOutput(entry.shard, entry.text);
    if (entry.type === 'notice') this.notify(entry.text);
    if (entry.type === 'exit') this.metrics.exited(entry.shard, entry);
    if (entry.type === 'failure') {
      const { field, problem, hint } = entry;
      const error =
        field === null
          ? new MurmurError({
              code: 'PEER_FAILED',
              peer: `on ${host}`,
              problem,
              hint: `any output is in ${this.folder}`,
            })
          : configError(field, problem, hint);
      if (this.hasTrained) this.notify(error.message);
      else this.failures.push(error);
    }
    const event = entry.type === 'event' ? peerEventSchema.safeParse(entry.event).data : undefined;
    if (entry.type === 'event' && event !== undefined) {
      this.metrics.add(entry.shard, event);
      // A script prints its own warnings.
      if (event.type === 'warning' && this.manifest !== null) this.notify(`[${entry.shard}] ${event.message}`);
    }
    this.changes.notify();
  }
}

export function journalOf({ id }: Pick<LaunchRecord, 'id'>): string {
  return `${id}.journal`;
}
