import { randomBytes } from 'node:crypto';
import { readFile, rm } from 'node:fs/promises';
import { machine, type } from 'node:os';
import { formatSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import { withStoredNames } from '../../src/former-names.ts';
import { configError, MurmurError } from '../../src/support/errors.ts';
import { formatBytes } from '../../src/support/format.ts';
import { waitUntil } from '../../src/support/notifier.ts';
import { systemClock } from '../../src/support/system-clock.ts';
import { createFreshFolder, RunFolder, safeFolderName } from '../local/run-folder.ts';
import { FILES, type Job } from './agent/protocol.ts';
import type { FollowedHost } from './followed-host.ts';
import { NODE_FILE, startScript } from './host-scripts.ts';
import { type LaunchRecord, RECORD_FILE, RECORD_VERSION } from './launch-record.ts';
import { journalOf, LaunchedRun } from './launched-run.ts';
import type { LaunchedWorkload } from './launched-workload.ts';
import { peerStarts } from './placement.ts';
import { RemoteFolder } from './remote-folder.ts';
import { RemoteHost } from './remote-host.ts';
import { requireSameCode } from './same-code.ts';
import { agentModule, packageArchive } from './uploads.ts';

const PROGRESS_INTERVAL_MS = 5_000;

export interface LaunchInit
  extends Pick<LaunchRecord, 'ssh' | 'timeoutSeconds' | 'state' | 'args'>,
    Pick<Job, 'port' | 'maxRestarts'> {
  readonly workload: LaunchedWorkload;
  /** The host of each peer. */
  readonly hosts: readonly string[];
  readonly key: Uint8Array;
  readonly variables: Readonly<Record<string, string>>;
  /** The archive of the working folder, if the hosts get one. */
  readonly copy: Uint8Array | null;
  readonly allowsDifferentCode: boolean;
  /** The launch whose folders on the hosts this one takes over. */
  readonly resumed: LaunchRecord | null;
  /** The folder in which the run's folder is created. */
  readonly out: string;
}

type Files = Map<string, Uint8Array>;

/** Starts an agent on each host, which then needs no launcher. See README.md. */
export class Launcher {
  readonly #notify: (line: string) => void;
  readonly #init: LaunchInit;
  readonly #id = randomBytes(6).toString('hex');
  readonly #revivals = new Map<string, number>();
  #package: Uint8Array | undefined;

  constructor(notify: (line: string) => void, init: LaunchInit) {
    this.#notify = notify;
    this.#init = init;
  }

  /** Creates the run's folder, and starts the agents. If one cannot start, the run has a failure. */
  async prepare(): Promise<LaunchedRun> {
    const { workload, hosts, ssh, timeoutSeconds, state, args, resumed, out } = this.#init;
    const names = [...new Set(hosts)];
    if (resumed !== null) await this.#requireResumable(resumed);
    const results = RunFolder.open(await createFreshFolder(out, safeFolderName(workload.name, systemClock.nowMs())));
    const failures: Error[] = [];
    const uploads = names.map(async (name, index) => {
      // The index keeps folders apart if several host names refer to one machine.
      const path = resumed?.hosts[index]?.folder ?? `murmuration-${this.#id}-${index}`;
      return this.#upload(new RemoteHost(name, ssh, timeoutSeconds), path, this.#filesOf(this.#jobOf(name))).catch(
        (error) => void failures.push(error),
      );
    });
    const folders = (await Promise.all(uploads)).filter((folder) => folder !== undefined);
    if (failures.length > 0) {
      await Promise.all([
        rm(results.path, { recursive: true }),
        ...folders.map((folder) => folder.release(null, resumed !== null).catch((error) => failures.push(error))),
      ]);
      for (const { message } of failures.slice(1)) this.#notify(message);
      throw failures[0];
    }
    if (workload.manifest !== null) await results.writeJson('manifest.json', withStoredNames(workload.manifest));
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
      hosts: folders.map(({ host: { name }, path }) => ({ name, folder: path, shards: [...this.#jobOf(name).shards] })),
    } satisfies LaunchRecord);
    const run = await LaunchedRun.open(results.path);
    await Promise.all(folders.map((folder) => this.#startAgent(folder).catch((error) => run.fail(error))));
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
      await Promise.all(run.hosts.map((host) => this.#startPeers(run, host).catch((error) => run.fail(error))));
    } catch (error) {
      run.fail(error as Error);
    }
  }

  /** Starts a host again whose agent has died, as in a reboot, which may also have emptied its folder. */
  async revive(run: LaunchedRun, host: FollowedHost): Promise<boolean> {
    const { name, folder, mirror } = host;
    const restarts = (this.#revivals.get(name) ?? 0) + 1;
    if (restarts > this.#init.maxRestarts) return false;
    this.#revivals.set(name, restarts);
    this.#notify(`the agent on ${name} is gone; restart ${restarts} of ${this.#init.maxRestarts}`);
    try {
      const job = this.#jobOf(name);
      await this.#upload(folder.host, folder.path, this.#filesOf(job).set(job.journal, await readFile(mirror)));
      await this.#startAgent(folder);
      const { ready } = host;
      host.gone = null;
      while (host.ready === ready && !host.isOver && host.lost === null) await host.connect(false);
      await this.#startPeers(run, host);
    } catch (error) {
      this.#notify((error as Error).message);
      // The host may still be shutting down, so it is followed until it returns.
      host.gone = null;
    }
    return true;
  }

  async #requireResumable({ hosts, state }: LaunchRecord): Promise<void> {
    const { ssh, timeoutSeconds } = this.#init;
    if (hosts.flatMap(({ name, shards }) => shards.map(() => name)).join() !== this.#init.hosts.join())
      throw configError('--resume', 'that run had other hosts or peers', 'use its host file');
    if (state !== this.#init.state)
      throw configError('--state', 'that run has its checkpoints in another folder', 'remove this option');
    const found = await Promise.all(
      hosts.map(({ name, folder }) => new RemoteFolder(new RemoteHost(name, ssh, timeoutSeconds), folder).inspect()),
    );
    if (found.includes('running'))
      throw configError('--resume', 'that run is still going on', 'use murmur attach or murmur stop');
    if (state === null && !found.includes('checkpoints'))
      throw configError(
        '--resume',
        'the hosts have no checkpoints of that run, which may have finished',
        'remove this option to start anew',
      );
  }

  #jobOf(host: string): Job {
    const { workload, hosts, port, copy, maxRestarts, timeoutSeconds } = this.#init;
    const shards = hosts.flatMap((name, shard) => (name === host ? shard : []));
    const restarts = this.#revivals.get(host) ?? 0;
    return {
      host,
      journal: journalOf({ id: this.#id }),
      program: workload.program,
      shards,
      port,
      copies: copy !== null,
      restarts,
      maxRestarts,
      timeoutSeconds,
    };
  }

  #filesOf(job: Job): Files {
    const { workload, copy } = this.#init;
    const files = new Map([...workload.files, [FILES.agent, agentModule()], [FILES.job, jsonOf(job)]]);
    return copy === null ? files : files.set(FILES.copy, copy);
  }

  /** The secrets are sent last, so that a launch that is cut short leaves none without a record. */
  async #startAgent({ host, path }: RemoteFolder, hasOurNode = false): Promise<void> {
    const { key, variables } = this.#init;
    const secrets: Files = new Map([[FILES.key, Buffer.from(formatSharedKey(key))]]);
    await this.#upload(host, path, secrets.set(FILES.variables, jsonOf(variables)));
    let platform = null as string | null;
    await host.run(startScript(path, this.#jobOf(host.name)), ({ kind, payload }) => {
      if (kind === 'platform') platform = payload;
    });
    if (platform === null) return;
    if (hasOurNode || platform !== `${type()} ${machine()}`)
      throw new MurmurError({
        code: 'PEER_FAILED',
        peer: `on ${host.name}`,
        problem: 'has no Node.js 20.19 or later',
        hint: 'put it on the PATH of ssh commands, or link it as ~/.local/bin/node',
      });
    this.#notify(`found no Node.js 20.19 or later on ${host.name}; sending this machine's`);
    await this.#startAgent(
      await this.#upload(host, path, new Map([[NODE_FILE, await readFile(process.execPath)]])),
      true,
    );
  }

  async #startPeers(run: LaunchedRun, host: FollowedHost): Promise<void> {
    const files: Files = new Map();
    if (host.ready!.lacksPackage) {
      this.#package ??= packageArchive();
      this.#notify(`installing this version of murmur on ${host.name} (${formatBytes(this.#package.length)})`);
      files.set(FILES.package, this.#package);
    }
    files.set(FILES.start, jsonOf(peerStarts(this.#init.workload, host, run.hosts, this.#init.state)));
    await this.#upload(host.folder.host, host.folder.path, files);
  }

  #upload(host: RemoteHost, path: string, files: Files): Promise<RemoteFolder> {
    let reportedMs = systemClock.nowMs();
    return RemoteFolder.create(host, path, files, (bytes, total) => {
      if (systemClock.nowMs() - reportedMs < PROGRESS_INTERVAL_MS) return;
      reportedMs = systemClock.nowMs();
      this.#notify(`sent ${formatBytes(bytes)} of ${formatBytes(total)} to ${host.name}`);
    });
  }
}

function jsonOf(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value));
}
