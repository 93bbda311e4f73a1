import { rm } from 'node:fs/promises';
import { waitUntil } from '../../src/support/notifier.ts';
import {
  commonRecord,
  createLaunchFolder,
  type LaunchFolderInit,
  markStarted,
  recordLaunch,
} from '../launch/launch-folder.ts';
import { hostFolderName, randomLaunchId } from '../launch/launch-record.ts';
import type { AgentFolder } from './agent-folder.ts';
import type { FollowedHost } from './followed-host.ts';
import { HostSetup, type HostSetupInit } from './host-setup.ts';
import { moveStates, placeShards } from './place-shards.ts';
import { findReplacements, moveHost } from './replace-hosts.ts';
import { requireSameCode } from './same-code.ts';
import { SshLaunch } from './ssh-launch.ts';

export interface LaunchInit extends LaunchFolderInit, Omit<HostSetupInit, 'id' | 'isResumed'> {
  readonly resumed: SshLaunch | null;
  /** The host of each peer. */
  readonly hosts: readonly string[];
  readonly allowsDifferentCode: boolean;
}

/** Starts an agent on each host, which then needs no launcher. See README.md. */
export class Launcher {
  readonly #notify: (line: string) => void;
  readonly #init: LaunchInit;
  readonly #id = randomLaunchId();
  #setup: HostSetup;

  constructor(notify: (line: string) => void, init: LaunchInit) {
    this.#notify = notify;
    this.#init = init;
    this.#setup = new HostSetup(notify, { ...init, id: this.#id, isResumed: init.resumed !== null });
  }

  /** Creates the run's folder, and starts the agents. If one cannot start, the run has a failure. */
  async prepare(): Promise<SshLaunch> {
    const { resumed } = this.#init;
    const assignment = await placeShards(this.#init, this.#notify);
    const shardsOf = (host: string) => assignment.hosts.flatMap((name, shard) => (name === host ? shard : []));
    const earlierFolderOf = (host: string) => resumed?.record.hosts.find(({ name }) => name === host)?.folder;
    const runFolder = await createLaunchFolder(this.#init);
    const failures: Error[] = [];
    const uploads = [...new Set(assignment.hosts)].map((name, index) => {
      const path = earlierFolderOf(name) ?? hostFolderName(this.#id, index);
      return this.#setup.install(name, path, shardsOf(name), runFolder).catch((error) => void failures.push(error));
    });
    const folders = (await Promise.all(uploads)).filter((folder) => folder !== undefined);
    if (failures.length === 0)
      await moveStates(assignment, folders, { ...this.#init, scratch: runFolder }, this.#notify).catch((error) =>
        failures.push(error),
      );
    if (failures.length > 0) {
      const release = (folder: AgentFolder) => folder.release(null, earlierFolderOf(folder.host.name) !== undefined);
      await Promise.all([
        rm(runFolder, { recursive: true }),
        ...folders.map((folder) => release(folder).catch((error) => failures.push(error))),
      ]);
      for (const { message } of failures.slice(1)) this.#notify(message);
      throw failures[0];
    }
    const hosts = folders.map(({ host: { name }, path }) => ({ name, folder: path, shards: shardsOf(name) }));
    const { ssh, state } = this.#init;
    const record = { ...commonRecord(this.#id, this.#init), on: 'ssh' as const, ssh, state, hosts };
    const run = await recordLaunch(runFolder, this.#init, record, SshLaunch);
    await Promise.all(folders.map((folder) => this.#setup.startAgent(folder, 0).catch((error) => run.fail(error))));
    return run;
  }

  /** Starts all peers together, once every host is ready. The run has to be followed meanwhile. */
  async start(run: SshLaunch): Promise<void> {
    const { workload, allowsDifferentCode } = this.#init;
    await waitUntil(
      () => run.isEnding || run.hosts.every(({ ready }) => ready !== null),
      run.changes,
      new AbortController().signal,
    );
    if (run.isEnding) return;
    try {
      const checkouts = run.hosts.map(({ name, ready }) => ({ name, sources: ready!.sources }));
      const warning = allowsDifferentCode ? null : requireSameCode(workload.sources, checkouts);
      if (warning !== null) this.#notify(warning);
      await Promise.all(run.hosts.map((host) => this.#setup.startPeers(run, host)));
      await markStarted(run);
    } catch (error) {
      if (!run.isEnding) run.fail(error as Error);
    }
  }

  /** Starts a host again whose folder has lost its files. */
  async reinstall(run: SshLaunch, host: FollowedHost): Promise<void> {
    await this.#setup.installAgain(run, host, host.name, host.folder.path);
    await this.#setup.restartAgent(host);
    await this.#setup.startPeers(run, host);
  }

  /**
   * If the resumed run is still going on, and the host file replaces its lost hosts one for one, starts their peers on the
   * new hosts. Returns whether it has. Throws CONFIG_INVALID or PEER_FAILED.
   */
  async replaceLostHosts(run: SshLaunch): Promise<boolean> {
    const { hosts, workload, allowsDifferentCode, args } = this.#init;
    const found = await findReplacements(run, hosts);
    if (found === null) return false;
    const { survivor, replacements } = found;
    const key = await survivor.folder.readKey();
    this.#setup = new HostSetup(this.#notify, { ...this.#init, id: run.record.id, key, isResumed: true });
    for (const { host, name } of replacements) {
      this.#notify(
        `${name} replaces ${host.name}, and takes the weights from the other peers; ${host.folder.path} remains on ${host.name}, possibly with the key`,
      );
      await moveHost(this.#setup, run, { host, name }, args);
      const checkouts = [survivor, host].map(({ name, ready }) => ({ name, sources: ready!.sources }));
      try {
        if (!allowsDifferentCode) requireSameCode(workload.sources, checkouts);
        await this.#setup.startPeers(run, host);
      } catch (error) {
        await host.folder.release(null, true);
        throw error;
      }
    }
    return true;
  }
}
