import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { machine, type } from 'node:os';
import { basename } from 'node:path';
import { formatSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import { peerFailed } from '../../src/support/errors.ts';
import { formatBytes } from '../../src/support/format.ts';
import { OLDEST_NODE } from '../../src/version.ts';
import { FILES, type Job } from '../launch/host/protocol.ts';
import { journalOf, type SshRecord } from '../launch/launch-record.ts';
import type { LaunchedWorkload } from '../launch/launched-workload.ts';
import { showingProgress } from '../launch/remote-folder.ts';
import { jsonOf, packageArchive } from '../launch/uploads.ts';
import { AgentFolder } from './agent-folder.ts';
import type { FollowedHost } from './followed-host.ts';
import { runStartScript, startScript } from './host-scripts.ts';
import { type PlacedHost, peerStarts } from './placement.ts';
import { RemoteHost } from './remote-host.ts';
import type { SshLaunch } from './ssh-launch.ts';

/** What an earlier launch has left in a folder for its own agent. */
const REMOVE_LEFTOVERS = `rm -f ${FILES.stop} ${FILES.dismissed} ${FILES.start} ${FILES.package};`;

export interface HostSetupInit
  extends Pick<SshRecord, 'id' | 'ssh' | 'timeoutSeconds' | 'state' | 'isResumed'>,
    Pick<Job, 'port' | 'maxRestarts'> {
  readonly workload: LaunchedWorkload;
  readonly key: Uint8Array;
  readonly relays: readonly string[];
  readonly variables: Readonly<Record<string, string>>;
  /** The archive of the working folder, if the hosts get one. */
  readonly copy: Uint8Array | null;
}

type Files = Map<string, Uint8Array>;

/** Uploads a launch's files to hosts over ssh, and starts their agents and peers. */
export class HostSetup {
  readonly #notify: (line: string) => void;
  readonly #init: HostSetupInit;
  readonly #sshAddresses = new Map<string, Promise<string[]>>();
  #package: Uint8Array | undefined;

  constructor(notify: (line: string) => void, init: HostSetupInit) {
    this.#notify = notify;
    this.#init = init;
  }

  /** Creates a host's folder with all but the secrets. */
  install(
    name: string,
    path: string,
    shards: readonly number[],
    runFolder: string,
    more: Files = new Map(),
  ): Promise<AgentFolder> {
    const { workload, copy, ssh, timeoutSeconds } = this.#init;
    const host = new RemoteHost(name, ssh, timeoutSeconds);
    const job = this.#jobOf(name, shards);
    const files: Files = new Map([...workload.files, ...more]);
    if (copy !== null) files.set(FILES.copy, copy);
    files.set(FILES.agent, readFileSync(new URL(FILES.agent, import.meta.url)));
    files.set(FILES.name, Buffer.from(basename(runFolder)));
    files.set(FILES.startScript, Buffer.from(startScript(job)));
    files.set(FILES.job, jsonOf(job));
    return AgentFolder.create(host, path, files, {
      ...showingProgress(host, this.#notify),
      afterward: REMOVE_LEFTOVERS,
    });
  }

  /** Like `install`, for a folder that continues a host's journal. */
  async installAgain(run: SshLaunch, host: FollowedHost, name: string, path: string): Promise<AgentFolder> {
    const journal: Files = new Map([[journalOf(run.record), await readFile(host.mirror)]]);
    return this.install(name, path, host.shards, run.folder, journal);
  }

  /** The secrets are sent last, so that a launch that is cut short leaves none without a record. */
  async startAgent(folder: AgentFolder, restarts: number): Promise<void> {
    const { variables } = this.#init;
    const { name } = folder.host;
    const startWith = async (files: Files) => {
      let platform = null as string | null;
      await folder.upload(files, {
        ...showingProgress(folder.host, this.#notify),
        afterward: runStartScript(restarts),
        onFrame: ({ kind, payload }) => {
          if (kind === 'platform') platform = payload;
        },
      });
      return platform;
    };
    const secrets: Files = new Map([[FILES.key, Buffer.from(formatSharedKey(this.#init.key))]]);
    const platform = await startWith(secrets.set(FILES.variables, jsonOf(variables)));
    if (platform === null) return;
    if (platform === `${type()} ${machine()}`) {
      this.#notify(`found no Node.js ${OLDEST_NODE} or later on ${name}; sending this machine's`);
      if ((await startWith(new Map([[FILES.node, await readFile(process.execPath)]]))) === null) return;
    }
    throw peerFailed(
      `on ${name}`,
      `has no Node.js ${OLDEST_NODE} or later`,
      'put it on the PATH of ssh commands, or link it as ~/.local/bin/node',
    );
  }

  /** Starts another agent, and follows its journal until it is ready or has failed. */
  async restartAgent(host: FollowedHost): Promise<void> {
    const { agents } = host;
    await this.startAgent(host.folder, agents);
    host.gone = host.lost = null;
    while (host.agents === agents && !host.isOver && host.lost === null) await host.connect(false);
  }

  /** Sends the commands of a host's peers, for which its agent waits. All hosts must be ready. */
  async startPeers(run: SshLaunch, host: FollowedHost): Promise<void> {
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
    files.set(FILES.start, jsonOf(peerStarts(this.#init.workload, hosts[run.hosts.indexOf(host)]!, hosts, this.#init)));
    await host.folder.upload(files, showingProgress(host.folder.host, this.#notify));
  }

  #sshAddressesOf({ name, folder }: FollowedHost): Promise<string[]> {
    return this.#sshAddresses.getOrInsertComputed(name, () => folder.host.sshAddresses());
  }

  #jobOf(host: string, shards: readonly number[]): Job {
    const { workload, port, copy, maxRestarts, timeoutSeconds } = this.#init;
    return {
      on: 'ssh',
      host,
      journal: journalOf(this.#init),
      program: workload.program,
      inputs: workload.inputsOf(shards),
      shards,
      port,
      copies: copy !== null,
      maxRestarts,
      timeoutSeconds,
    };
  }
}
