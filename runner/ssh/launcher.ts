import { randomBytes } from 'node:crypto';
import { readFile, rm } from 'node:fs/promises';
import { machine, type } from 'node:os';
import { basename } from 'node:path';
import { formatSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { formatBytes } from '../../src/support/format.ts';
import { waitUntil } from '../../src/support/notifier.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { OLDEST_NODE } from '../../src/version.ts';
import { createFreshFolder, RunFolder, safeFolderName } from '../local/run-folder.ts';
import { FILES, type Job } from './agent/protocol.ts';
import type { FollowedHost } from './followed-host.ts';
import { runStartScript, startScript } from './host-scripts.ts';
import {
  journalOf,
  LAUNCHING_FILE,
  type LaunchRecord,
  markLaunching,
  RECORD_FILE,
  RECORD_VERSION,
  recordedHosts,
} from './launch-record.ts';
import type { OpenWorkload } from './launched-run.ts';
import { LaunchedRun } from './launched-run.ts';
import type { LaunchedWorkload } from './launched-workload.ts';
import { inheritEvents } from './merged-logs.ts';
import { moveStates, placeShards } from './place-shards.ts';
import { type PlacedHost, peerStarts } from './placement.ts';
import { RemoteFolder, type UploadOptions } from './remote-folder.ts';
import { RemoteHost } from './remote-host.ts';
import { requireSameCode } from './same-code.ts';
import { agentModule, packageArchive } from './uploads.ts';

const PROGRESS_INTERVAL_MS = 5_000;
/** What an earlier launch has left in a folder for its own agent. */
const REMOVE_LEFTOVERS = `rm -f ${FILES.stop} ${FILES.dismissed} ${FILES.start} ${FILES.package};`;

export interface LaunchInit
  extends Pick<LaunchRecord, 'ssh' | 'timeoutSeconds' | 'state' | 'args'>,
    Pick<Job, 'port' | 'maxRestarts'> {
  readonly workload: LaunchedWorkload;
  readonly openWorkload: OpenWorkload;
  /** The host of each peer. */
  readonly hosts: readonly string[];
  readonly key: Uint8Array;
  readonly relays: readonly string[];
  readonly variables: Readonly<Record<string, string>>;
  /** The archive of the working folder, if the hosts get one. */
  readonly copy: Uint8Array | null;
  readonly allowsDifferentCode: boolean;
  /** The launch whose folders on the hosts this one takes over. */
  readonly resumed: LaunchedRun | null;
  /** The folder in which the run's folder is created. */
  readonly out: string;
}

type Files = Map<string, Uint8Array>;

/** Starts an agent on each host, which then needs no launcher. See README.md. */
export class Launcher {
  readonly #notify: (line: string) => void;
  readonly #init: LaunchInit;
  #id = randomBytes(6).toString('hex');
  #key: Uint8Array;
  readonly #sshAddresses = new Map<string, Promise<string[]>>();
  #package: Uint8Array | undefined;

  constructor(notify: (line: string) => void, init: LaunchInit) {
    this.#notify = notify;
    this.#init = init;
    this.#key = init.key;
  }

  /** Creates the run's folder, and starts the agents. If one cannot start, the run has a failure. */
  async prepare(): Promise<LaunchedRun> {
    const { workload, ssh, timeoutSeconds, state, args, resumed, out } = this.#init;
    const assignment = await placeShards(this.#init, this.#notify);
    const shardsOf = (host: string) => assignment.hosts.flatMap((name, shard) => (name === host ? shard : []));
    const earlierFolderOf = (host: string) => resumed?.record.hosts.find(({ name }) => name === host)?.folder;
    const results = RunFolder.open(await createFreshFolder(out, safeFolderName(workload.name, systemClock.nowMs())));
    const failures: Error[] = [];
    const uploads = [...new Set(assignment.hosts)].map((name, index) => {
      // The index keeps folders apart if hosts share their home folder.
      const path = earlierFolderOf(name) ?? `murmuration-${this.#id}-${index}`;
      return this.#install({ host: this.#connect(name), path }, shardsOf(name), results.path).catch(
        (error) => void failures.push(error),
      );
    });
    const folders = (await Promise.all(uploads)).filter((folder) => folder !== undefined);
    if (failures.length === 0)
      await moveStates(assignment, folders, { ...this.#init, scratch: results.path }, this.#notify).catch((error) =>
        failures.push(error),
      );
    if (failures.length > 0) {
      const release = (folder: RemoteFolder) => folder.release(null, earlierFolderOf(folder.host.name) !== undefined);
      await Promise.all([
        rm(results.path, { recursive: true }),
        ...folders.map((folder) => release(folder).catch((error) => failures.push(error))),
      ]);
      for (const { message } of failures.slice(1)) this.#notify(message);
      throw failures[0];
    }
    for (const [name, value] of Object.entries(workload.settingsFiles)) await results.writeJson(name, value);
    if (resumed !== null) await inheritEvents(resumed, results.path);
    markLaunching(results.path);
    await results.writeJson(RECORD_FILE, {
      version: RECORD_VERSION,
      id: this.#id,
      kind: workload.program.kind,
      target: workload.target,
      ssh,
      timeoutSeconds,
      state,
      isResumed: resumed !== null,
      cwd: process.cwd(),
      args,
      hosts: folders.map(({ host: { name }, path }) => ({ name, folder: path, shards: shardsOf(name) })),
    } satisfies LaunchRecord);
    const run = await LaunchedRun.open(results.path, this.#init.openWorkload);
    for (const [shard, { swarmSamples }] of resumed?.peers.entries() ?? [])
      run.peers[shard]!.swarmSamples = swarmSamples;
    await Promise.all(folders.map((folder) => this.#startAgent(folder, 0).catch((error) => run.fail(error))));
    return run;
  }

  /** Starts all peers together, once every host is ready. The run has to be followed meanwhile. */
  async start(run: LaunchedRun): Promise<void> {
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
      await Promise.all(run.hosts.map((host) => this.#startPeers(run, host)));
      await rm(RunFolder.open(run.folder).file(LAUNCHING_FILE));
    } catch (error) {
      if (!run.isEnding) run.fail(error as Error);
    }
  }

  /** Starts a host again whose folder has lost its files. */
  async reinstall(run: LaunchedRun, host: FollowedHost): Promise<void> {
    const { folder, mirror } = host;
    const journal: Files = new Map([[journalOf(run.record), await readFile(mirror)]]);
    await this.#install(folder, host.shards, run.folder, journal);
    await this.#restartAgent(host);
    await this.#startPeers(run, host);
  }

  /**
   * If the resumed run is still going on, and the host file replaces its lost hosts one for one, starts their peers on the
   * new hosts. Returns whether it has. Throws CONFIG_INVALID or PEER_FAILED.
   */
  async replaceLostHosts(run: LaunchedRun): Promise<boolean> {
    const { hosts, workload, allowsDifferentCode } = this.#init;
    const dropped = run.hosts.filter(({ name }) => !hosts.includes(name));
    const added = [...new Set(hosts)].filter((name) => !run.hosts.some((host) => host.name === name));
    if (added.length === 0 || added.length !== dropped.length) return false;
    await run.refresh();
    const isRunning = ({ isOver, lost }: FollowedHost) => !isOver && lost === null;
    const survivor = run.hosts.find(isRunning);
    if (survivor === undefined || dropped.some(isRunning) || !run.hasTrained || run.wasStopped) return false;
    this.#id = run.record.id;
    this.#key = await survivor.folder.readKey();
    for (const [k, host] of dropped.entries()) {
      this.#notify(
        `${added[k]} replaces ${host.name}, and takes the weights from the other peers; ${host.folder.path} remains on ${host.name}, possibly with the key`,
      );
      await this.#moveHost(run, host, added[k]!);
      const checkouts = [survivor, host].map(({ name, ready }) => ({ name, sources: ready!.sources }));
      try {
        if (!allowsDifferentCode) requireSameCode(workload.sources, checkouts);
        await this.#startPeers(run, host);
      } catch (error) {
        await host.folder.release(null, true);
        throw error;
      }
    }
    return true;
  }

  /** Starts an agent on another host, which continues the lost host's journal. Throws PEER_FAILED. */
  async #moveHost(run: LaunchedRun, host: FollowedHost, name: string): Promise<void> {
    const index = run.hosts.indexOf(host);
    const place = { host: this.#connect(name), path: `murmuration-${randomBytes(6).toString('hex')}-${index}` };
    const journal: Files = new Map([[journalOf(run.record), await readFile(host.mirror)]]);
    const folder = await this.#install(place, host.shards, run.folder, journal);
    const hosts = recordedHosts(run.folder).with(index, { name, folder: folder.path, shards: [...host.shards] });
    await RunFolder.open(run.folder).writeJson(RECORD_FILE, { ...run.record, args: this.#init.args, hosts });
    run.followReplacements();
    const { agents } = host;
    await this.#restartAgent(host);
    if (host.agents > agents) return;
    await folder.release(null, true);
    throw folder.host.failure({ status: 1, message: 'its agent has failed to start' });
  }

  async #restartAgent(host: FollowedHost): Promise<void> {
    const { agents } = host;
    await this.#startAgent(host.folder, agents);
    host.gone = host.lost = null;
    while (host.agents === agents && !host.isOver && host.lost === null) await host.connect(false);
  }

  #connect(name: string): RemoteHost {
    return new RemoteHost(name, this.#init.ssh, this.#init.timeoutSeconds);
  }

  #sshAddressesOf({ name, folder }: FollowedHost): Promise<string[]> {
    if (!this.#sshAddresses.has(name)) this.#sshAddresses.set(name, folder.host.sshAddresses());
    return this.#sshAddresses.get(name)!;
  }

  #jobOf(host: string, shards: readonly number[]): Job {
    const { workload, port, copy, maxRestarts, timeoutSeconds } = this.#init;
    return {
      host,
      journal: journalOf({ id: this.#id }),
      program: workload.program,
      inputs: workload.inputsOf(shards),
      shards,
      port,
      copies: copy !== null,
      maxRestarts,
      timeoutSeconds,
    };
  }

  /** Creates a host's folder with all but the secrets. */
  #install(
    { host, path }: Pick<RemoteFolder, 'host' | 'path'>,
    shards: readonly number[],
    runFolder: string,
    more: Files = new Map(),
  ): Promise<RemoteFolder> {
    const { workload, copy } = this.#init;
    const job = this.#jobOf(host.name, shards);
    const files: Files = new Map([...workload.files, ...more]);
    if (copy !== null) files.set(FILES.copy, copy);
    files.set(FILES.agent, agentModule());
    files.set(FILES.name, Buffer.from(basename(runFolder)));
    files.set(FILES.startScript, Buffer.from(startScript(job)));
    files.set(FILES.job, jsonOf(job));
    return RemoteFolder.create(host, path, files, { ...this.#showingProgress(host), afterward: REMOVE_LEFTOVERS });
  }

  /** The secrets are sent last, so that a launch that is cut short leaves none without a record. */
  async #startAgent(folder: RemoteFolder, restarts: number): Promise<void> {
    const { variables } = this.#init;
    const { name } = folder.host;
    const startWith = async (files: Files) => {
      let platform = null as string | null;
      await folder.upload(files, {
        ...this.#showingProgress(folder.host),
        afterward: runStartScript(restarts),
        onFrame: ({ kind, payload }) => {
          if (kind === 'platform') platform = payload;
        },
      });
      return platform;
    };
    const secrets: Files = new Map([[FILES.key, Buffer.from(formatSharedKey(this.#key))]]);
    const platform = await startWith(secrets.set(FILES.variables, jsonOf(variables)));
    if (platform === null) return;
    if (platform === `${type()} ${machine()}`) {
      this.#notify(`found no Node.js ${OLDEST_NODE} or later on ${name}; sending this machine's`);
      if ((await startWith(new Map([[FILES.node, await readFile(process.execPath)]]))) === null) return;
    }
    throw new MurmurError({
      code: 'PEER_FAILED',
      peer: `on ${name}`,
      problem: `has no Node.js ${OLDEST_NODE} or later`,
      hint: 'put it on the PATH of ssh commands, or link it as ~/.local/bin/node',
    });
  }

  async #startPeers(run: LaunchedRun, host: FollowedHost): Promise<void> {
    const files: Files = new Map();
    if (host.ready!.lacksPackage) {
      this.#package ??= packageArchive();
      this.#notify(`installing this version of murmur on ${host.name} (${formatBytes(this.#package.length)})`);
      files.set(FILES.package, this.#package);
    }
    const sshAddresses = await Promise.all(run.hosts.map((each) => this.#sshAddressesOf(each)));
    const hosts = run.hosts.map(
      ({ name, folder, shards, ready }, index): PlacedHost => ({
        name,
        folder: folder.path,
        shards,
        ready: ready!,
        sshAddresses: sshAddresses[index]!,
      }),
    );
    const settings = { ...this.#init, isResumed: this.#init.resumed !== null };
    files.set(FILES.start, jsonOf(peerStarts(this.#init.workload, hosts[run.hosts.indexOf(host)]!, hosts, settings)));
    await host.folder.upload(files, this.#showingProgress(host.folder.host));
  }

  #showingProgress({ name }: RemoteHost): UploadOptions {
    let reportedMs = systemClock.nowMs();
    return {
      onProgress: (bytes, total) => {
        if (systemClock.nowMs() - reportedMs < PROGRESS_INTERVAL_MS) return;
        reportedMs = systemClock.nowMs();
        this.#notify(`sent ${formatBytes(bytes)} of ${formatBytes(total)} to ${name}`);
      },
    };
  }
}

function jsonOf(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value));
}
