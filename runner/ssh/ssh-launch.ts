import { setMaxListeners } from 'node:events';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { configError, MurmurError } from '../../src/support/errors.ts';
import { formatCount } from '../../src/support/format.ts';
import { Notifier } from '../../src/support/notifier.ts';
import { peerEventSchema } from '../events/event-schema.ts';
import { type PeerMetrics, RunMetrics } from '../events/run-metrics.ts';
import type { Entry } from '../launch/host/protocol.ts';
import {
  journalOf,
  type LaunchRecord,
  otherLauncher,
  readLaunchRecord,
  recordedHosts,
} from '../launch/launch-record.ts';
import { LaunchedPeer, type Setback } from '../launch/launched-peer.ts';
import { RemoteFolder } from '../launch/remote-folder.ts';
import { isPartial } from '../results/summary/summary.ts';
import type { Workload } from '../results/workload.ts';
import { ConnectionWatch } from './connection-watch.ts';
import { FollowedHost } from './followed-host.ts';
import { RemoteHost } from './remote-host.ts';
import { type Reinstall, restartAgent } from './restart-agent.ts';

/** The subfolder of a run with its hosts' journals, and with the files that they have saved. */
export const HOSTS_FOLDER = 'hosts';
/** Tells later commands, and those that follow the run now, that the user has stopped it. */
const STOPPED_FILE = join(HOSTS_FOLDER, 'stopped');

/** Returns the workload of a launch from its local folder. Throws CONFIG_INVALID. */
export type OpenWorkload = (folder: string, record: LaunchRecord) => Promise<Workload>;

/** The state of a launch, as far as its hosts' journals have been read. The launcher and every later command use it alike. */
export class LaunchedRun {
  readonly folder: string;
  readonly record: LaunchRecord;
  readonly workload: Workload;
  readonly hosts: readonly FollowedHost[];
  /** By shard. */
  readonly peers: readonly LaunchedPeer[];
  readonly metrics: RunMetrics;
  readonly changes = new Notifier();
  /** Why training could not start. */
  readonly failures: Error[] = [];
  /** The agents' warnings, and a line about each restart that has lost progress. They are repeated at the end. */
  readonly warnings = new Set<string>();
  /** Called with each new line of a peer's output, and with each notice. */
  onOutput = (_shard: number, _text: string): void => {};
  notify = (_line: string): void => {};
  readonly #connections: ConnectionWatch;
  #isStopping = false;
  #isAborting = false;

  private constructor(folder: string, record: LaunchRecord, workload: Workload) {
    this.folder = folder;
    this.record = record;
    this.workload = workload;
    const peers = 1 + Math.max(...record.hosts.flatMap(({ shards }) => shards));
    this.metrics = new RunMetrics(workload.outline, peers);
    this.peers = Array.from({ length: peers }, () => new LaunchedPeer());
    this.hosts = record.hosts.map(
      (host, index) =>
        new FollowedHost(this.#folderOf(host), {
          shards: host.shards,
          journal: journalOf(record),
          mirror: join(folder, HOSTS_FOLDER, `${index}.journal`),
          onEntry: (entry) => this.#read(this.hosts[index]!, entry),
          notify: (line) => this.notify(line),
          isLaunching: () => otherLauncher(folder) === 'starting',
        }),
    );
    this.#connections = new ConnectionWatch(this.hosts, this.peers);
  }

  /** Reads what is known locally. Throws CONFIG_INVALID. */
  static async open(folder: string, openWorkload: OpenWorkload): Promise<LaunchedRun> {
    const record = await readLaunchRecord(folder);
    const run = new LaunchedRun(folder, record, await openWorkload(folder, record));
    mkdirSync(join(folder, HOSTS_FOLDER), { recursive: true });
    for (const host of run.hosts) host.replay();
    return run;
  }

  get hasTrained(): boolean {
    // A peer that is stopped while it waits for the others reports a start, but no step.
    const wasAborted = ({ report }: PeerMetrics) =>
      (this.failures.length > 0 || this.#isAborting) && report?.samples === 0;
    return this.metrics.peers.some((peer) => peer.trainingFromMs !== null && !wasAborted(peer));
  }

  /** Whether this process has asked the hosts to end the run. */
  get isEnding(): boolean {
    return this.#isStopping || this.#isAborting;
  }

  get wasStopped(): boolean {
    return (
      this.#isStopping ||
      this.hosts.some(({ ended }) => ended?.wasStopped) ||
      existsSync(join(this.folder, STOPPED_FILE))
    );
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

  /** Whether a host's agent has died in a run that is not over. */
  canRestart({ gone, ended, isGivenUp, ready }: FollowedHost): boolean {
    const hasDied = gone !== null && ended === null;
    const isRestartable = !isGivenUp && ready !== null;
    return hasDied && isRestartable && this.hasTrained && !this.wasStopped && this.finishedShards.length === 0;
  }

  /** Asks each host once for the rest of its journal. */
  async refresh(): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.isOver || host.connect(false)));
  }

  /** Restarts the agents that die, and resolves when every host has ended or has been given up. */
  async follow(detach: AbortSignal, reinstall?: Reinstall): Promise<void> {
    setMaxListeners(0, detach);
    const followHost = async (host: FollowedHost) => {
      await host.follow(() => this.#waitsForLostHosts, detach);
      while (!detach.aborted && this.canRestart(host)) {
        await restartAgent(this, host, reinstall);
        await host.follow(() => this.#waitsForLostHosts, detach);
      }
      if (detach.aborted || this.hasTrained || this.isEnding) return;
      // The others would wait for this host.
      if (host.ended !== null || this.wasStopped) this.#abort();
      else this.fail(otherLauncher(this.folder) === 'died' ? abandoned() : host.startFailure());
    };
    const watchdog = setInterval(() => this.#watch(), 1_000);
    await Promise.all(this.hosts.map(followHost)).finally(() => clearInterval(watchdog));
  }

  stop(): void {
    this.#isStopping = true;
    for (const host of this.hosts) host.request('stop');
    this.changes.notify();
    try {
      writeFileSync(join(this.folder, STOPPED_FILE), '');
    } catch {
      // The hosts record the stop too, so a full disk here must not prevent it.
    }
  }

  /** Stops the run, and resolves when every host has ended or has been given up. */
  async stopAndWait(): Promise<void> {
    // Another process may be restarting an agent.
    for (const host of this.hosts) host.gone = null;
    this.stop();
    await this.follow(new AbortController().signal);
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

  #folderOf({ name, folder }: LaunchRecord['hosts'][number]): RemoteFolder {
    return new RemoteFolder(new RemoteHost(name, this.record.ssh, this.record.timeoutSeconds), folder);
  }

  /** Follows the hosts that have replaced lost ones, according to the record. */
  followReplacements(): void {
    for (const [index, recorded] of recordedHosts(this.folder).entries()) {
      const host = this.hosts[index];
      if (host !== undefined && host.folder.path !== recorded.folder) host.moveTo(this.#folderOf(recorded));
    }
  }

  /** Ends what would otherwise wait forever. */
  #watch(): void {
    this.followReplacements();
    if (!this.#isStopping && existsSync(join(this.folder, STOPPED_FILE))) this.stop();
    if (this.isEnding) return;
    if (this.finishedShards.length > 0) for (const host of this.hosts) host.request('dismiss');
    if (this.hasTrained || !this.hosts.every(({ isUpToDate }) => isUpToDate)) return;
    const error = otherLauncher(this.folder) === 'died' ? abandoned() : this.#connections.tick();
    if (error !== null) this.fail(error);
  }

  /** If all hosts are lost before any has ended, the fault may be in this machine's own connection. */
  get #waitsForLostHosts(): boolean {
    const isAnyRunning = this.hosts.some(({ isOver, lost }) => !isOver && lost === null);
    // A script that has ended without the lost host exits with SWARM_INCOMPLETE, so it does not count as finished.
    const hasEnded =
      this.finishedShards.length > 0 || this.metrics.peers.some(({ report }) => report && isPartial(report));
    return this.hasTrained && !this.wasStopped && (isAnyRunning || !hasEnded);
  }

  #read({ name, shards }: FollowedHost, entry: Entry): void {
    switch (entry.type) {
      case 'ready':
        for (const shard of shards) this.peers[shard]!.start();
        break;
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
        this.#readFailure(name, entry);
        break;
      case 'event':
        this.#readEvent(name, entry);
        break;
    }
    this.changes.notify();
  }

  #readFailure(host: string, { field, problem, hint }: Extract<Entry, { type: 'failure' }>): void {
    const error =
      field === null
        ? new MurmurError({ code: 'PEER_FAILED', peer: `on ${host}`, problem, hint: `any output is in ${this.folder}` })
        : configError(field, problem, hint);
    if (this.hasTrained) this.notify(error.message);
    else this.failures.push(error);
  }

  #readEvent(host: string, { shard, event: given }: Extract<Entry, { type: 'event' }>): void {
    const event = peerEventSchema.safeParse(given).data;
    if (event === undefined) return;
    this.metrics.add(shard, event);
    if (event.type === 'member' && event.state === 'joined') this.#connections.recordProgress();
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

function abandoned(): Error {
  return new Error('murmur launch was killed before it had started all peers; launch again');
}
