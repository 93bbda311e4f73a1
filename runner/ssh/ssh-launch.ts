import { setMaxListeners } from 'node:events';
import type { PeerEvent } from '../../peer/events/events.ts';
import type { Entry } from '../launch/host/protocol.ts';
import { type Collected, Launch, type LaunchStatus } from '../launch/launch.ts';
import { journalOf, otherLauncher, recordedHosts, type SshRecord } from '../launch/launch-record.ts';
import { isPartial } from '../results/summary/summary.ts';
import type { Workload } from '../results/workload.ts';
import { AgentFolder } from './agent-folder.ts';
import { collect } from './collect.ts';
import { ConnectionWatch } from './connection-watch.ts';
import { FollowedHost } from './followed-host.ts';
import { statusOfHosts } from './host-status.ts';
import { RemoteHost } from './remote-host.ts';
import { type Reinstall, restartAgent } from './restart-agent.ts';

/** A launch whose peers run under an agent on each host. */
export class SshLaunch extends Launch<SshRecord> {
  readonly hosts: readonly FollowedHost[];
  readonly #connections: ConnectionWatch;

  /** Reads what is known locally. */
  constructor(folder: string, record: SshRecord, workload: Workload) {
    super(folder, record, workload);
    this.hosts = record.hosts.map(
      (host, index) =>
        new FollowedHost(this.#folderOf(host), {
          shards: host.shards,
          journal: journalOf(record),
          mirror: this.mirrorOf(index),
          onEntry: (entry) => this.#read(this.hosts[index]!, entry),
          notify: (line) => this.notify(line),
          isLaunching: () => otherLauncher(folder) === 'starting',
        }),
    );
    this.#connections = new ConnectionWatch(this.hosts, this.peers);
    for (const host of this.hosts) host.replay();
  }

  get mirrors(): string[] {
    return this.hosts.map(({ mirror }) => mirror);
  }

  get isRunning(): boolean {
    return this.hosts.some(({ isOver, lost }) => !isOver && lost === null);
  }

  get isOver(): boolean {
    return this.hosts.every(({ isOver }) => isOver);
  }

  get hasEnded(): boolean {
    return this.isOver && !this.hosts.some((host) => this.canRestart(host));
  }

  override get wasStopped(): boolean {
    return super.wasStopped || this.hosts.some(({ ended }) => ended?.wasStopped);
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

  override stop(): void {
    for (const host of this.hosts) host.request('stop');
    super.stop();
  }

  override stopAndWait(): Promise<void> {
    // Another process may be restarting an agent.
    for (const host of this.hosts) host.gone = null;
    return super.stopAndWait();
  }

  collect(): Promise<Collected> {
    return collect(this);
  }

  status(): LaunchStatus {
    return statusOfHosts(this);
  }

  /** Stops a run that cannot start. */
  fail(error: Error): void {
    this.failures.push(error);
    this.#abort();
  }

  /** This process may have missed the start of training, so each host decides from its own journal. */
  #abort(): void {
    this.isAborting = true;
    if (!this.isStopping) for (const host of this.hosts) host.request('abort');
    this.changes.notify();
  }

  #folderOf({ name, folder }: SshRecord['hosts'][number]): AgentFolder {
    return new AgentFolder(new RemoteHost(name, this.record.ssh, this.record.timeoutSeconds), folder);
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
    if (!this.isStopping && this.isMarkedAsStopped) this.stop();
    if (this.isEnding) return;
    if (this.finishedShards.length > 0) for (const host of this.hosts) host.request('dismiss');
    if (this.hasTrained || !this.hosts.every(({ isUpToDate }) => isUpToDate)) return;
    const error = otherLauncher(this.folder) === 'died' ? abandoned() : this.#connections.tick();
    if (error !== null) this.fail(error);
  }

  /** If all hosts are lost before any has ended, the fault may be in this machine's own connection. */
  get #waitsForLostHosts(): boolean {
    // A script that has ended without the lost host exits with SWARM_INCOMPLETE, so it does not count as finished.
    const hasEnded =
      this.finishedShards.length > 0 || this.metrics.peers.some(({ report }) => report && isPartial(report));
    return this.hasTrained && !this.wasStopped && (this.isRunning || !hasEnded);
  }

  #read({ name, shards }: FollowedHost, entry: Entry): void {
    if (entry.type === 'ready') for (const shard of shards) this.peers[shard]!.start();
    this.read(name, entry);
  }

  protected override onEvent(event: PeerEvent): void {
    if (event.type === 'member' && event.state === 'joined') this.#connections.recordProgress();
  }
}

function abandoned(): Error {
  return new Error('murmur launch was killed before it had started all peers; launch again');
}
