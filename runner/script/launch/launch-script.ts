import { randomBytes } from 'node:crypto';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { isExternallyReachable } from '../../../protocols/transports/libp2p/own-addresses.ts';
import { formatSharedKey } from '../../../protocols/transports/libp2p/shared-key.ts';
import type { ScriptScenario } from '../../../scenarios/script-scenario.ts';
import { Mutex } from '../../../src/support/mutex.ts';
import { Notifier } from '../../../src/support/notifier.ts';
import { systemClock } from '../../../src/support/system-clock.ts';
import type { RunFolder } from '../../local/run-folder.ts';
import { RUN_PLACEHOLDER } from '../../sidecar/loop-options.ts';
import type { ProcessEnd } from '../../sinks/run-metrics.ts';
import { placeOnHost } from '../../ssh/hosts-file.ts';
import { RemoteFolder } from '../../ssh/remote-folder.ts';
import { RemoteHost } from '../../ssh/remote-host.ts';
import { remotePath } from '../../ssh/shell-words.ts';
import { exitText } from '../../summary/final-lines.ts';
import { copyVariables } from '../copy-environments.ts';
import type { EndedCopy, ScriptComponents, ScriptRun } from '../script-run.ts';
import {
  datedNameOf,
  exitedEarly,
  inRunFolder,
  interruptedEarly,
  JOIN_HINT,
  neverJoined,
  REMIND_AFTER_MS,
} from '../script-run.ts';
import { checkHost } from './check-host.ts';
import { type Attempt, commandFile, KEY_FILE } from './host-scripts.ts';
import { RemoteCopy } from './remote-copy.ts';

/** The most that `join` accepts. */
const MAX_JOIN_ADDRESSES = 64;

export interface ScriptLaunchInit {
  readonly scenario: ScriptScenario;
  /** The host of each peer. */
  readonly hosts: readonly string[];
  readonly ssh: string;
  readonly key: Uint8Array;
  /** The port of the first peer on each host. */
  readonly port: number;
  /** A folder on each host, or null for the default. Relative paths start at the home folder. */
  readonly workdir: string | null;
  readonly state: string | null;
  /** How often each shard is started again after a failure. */
  readonly maxRestarts: number;
  readonly timeoutSeconds: number;
  readonly out: string;
}

/** Runs a script on hosts over ssh. Throws CONFIG_INVALID or PEER_FAILED if training cannot start. */
export function launchScript(components: ScriptComponents, init: ScriptLaunchInit): Promise<ScriptRun> {
  return inRunFolder(init.out, datedNameOf(init.scenario), async (folder) => ({
    copies: await new ScriptLaunch(components, init, folder).run(),
  }));
}

class ScriptLaunch {
  readonly #components: ScriptComponents;
  readonly #init: ScriptLaunchInit;
  readonly #results: RunFolder;
  readonly #folderName = `murmuration-${randomBytes(6).toString('hex')}`;
  readonly #folders = new Map<string, RemoteFolder>();
  readonly #running = new Set<RemoteCopy>();
  readonly #addresses = new Map<number, readonly string[]>();
  /** Fires when the other shards know where to join, or have no need to. */
  readonly #firstListens = new Notifier();
  readonly #stops: Promise<void>[] = [];
  readonly #uploads = new Mutex();
  #isTraining = false;
  #isStopping = false;
  #hasSharedModel = false;
  #hasSuccessfulCopy = false;
  #failure: Error | null = null;

  constructor(components: ScriptComponents, init: ScriptLaunchInit, results: RunFolder) {
    this.#components = components;
    this.#init = init;
    this.#results = results;
  }

  async run(): Promise<EndedCopy[]> {
    const { signal, notify } = this.#components;
    const cancelReminder = systemClock.after(REMIND_AFTER_MS, () => {
      if (this.#addresses.size === 0) notify(`the other copies start once the first has joined; ${JOIN_HINT}`);
    });
    let copies: EndedCopy[] = [];
    signal.addEventListener('abort', this.#stop);
    try {
      await this.#prepare();
      copies = await Promise.all(this.#init.hosts.map((_, shard) => this.#runShard(shard)));
      if (this.#failure !== null || !this.#isTraining) throw this.#failure ?? interruptedEarly();
      return copies;
    } finally {
      cancelReminder();
      signal.removeEventListener('abort', this.#stop);
      await Promise.all(this.#stops);
      await this.#clear(copies);
    }
  }

  async #prepare(): Promise<void> {
    const { hosts, scenario, workdir } = this.#init;
    const checks = [...new Set(hosts)].map(async (host) =>
      checkHost(await this.#upload(host), scenario.command, workdir),
    );
    const [first, ...others] = (await Promise.allSettled(checks)).flatMap((each) =>
      each.status === 'rejected' ? [each.reason] : [],
    );
    for (const { message } of others) this.#components.notify(message);
    if (first !== undefined) throw first;
  }

  async #upload(name: string): Promise<RemoteFolder> {
    const { hosts, scenario, workdir, key, ssh, timeoutSeconds } = this.#init;
    const files = new Map([
      [KEY_FILE, Buffer.from(formatSharedKey(key))],
      ['command.sh', Buffer.from(commandFile(scenario.command, workdir, process.cwd()))],
    ]);
    // The index keeps folders apart if several host names refer to one machine.
    const folderName = `${this.#folderName}-${hosts.indexOf(name)}`;
    const folder = await RemoteFolder.create(new RemoteHost(name, ssh, timeoutSeconds, 'true'), folderName, files);
    this.#folders.set(name, folder);
    return folder;
  }

  /** Runs the command until it succeeds, the run is over, or no restart is left. */
  async #runShard(index: number): Promise<EndedCopy> {
    const { hosts, maxRestarts } = this.#init;
    const { notify } = this.#components;
    const host = hosts[index]!;
    const outputFile = this.#results.file(`output-${index}.log`);
    let exit: ProcessEnd | null = { code: null, signal: null };
    if (index > 0 && !this.#isStopping) await this.#firstListens.wait();
    for (let restarts = 0; !this.#isStopping; restarts++) {
      exit = await this.#runAttempt(index, restarts, outputFile);
      if (!this.#isTraining && !this.#isStopping) {
        this.#failure =
          exit?.code === 0 && !this.#addresses.has(index)
            ? neverJoined(`the copy on ${host}`)
            : exitedEarly({ index, exit, outputFile }, host);
        this.#stop();
      }
      if (exit === null || exit.code === 0 || !this.#isActive || restarts === maxRestarts) break;
      const cause = exit.code === null ? 'is gone' : exitText(exit);
      notify(`[${index}] on ${host} ${cause}; restart ${restarts + 1} of ${maxRestarts}`);
      // A reboot may have emptied the temporary folder. If the upload fails, so does the next attempt.
      if (exit.code === null) await this.#uploads.run(() => this.#upload(host)).catch(({ message }) => notify(message));
    }
    return { index, exit, outputFile };
  }

  /** Whether a peer that returns would find a swarm. */
  get #isActive(): boolean {
    return this.#isTraining && !this.#isStopping && !this.#hasSharedModel;
  }

  /** If all hosts are lost before any copy has succeeded, the fault may be in this machine's own connection. */
  get #waitsForLostHosts(): boolean {
    const hasReachableCopy = [...this.#running].some(({ isLost }) => !isLost);
    return this.#isTraining && !this.#isStopping && (hasReachableCopy || !this.#hasSuccessfulCopy);
  }

  async #runAttempt(index: number, restarts: number, outputFile: string): Promise<ProcessEnd | null> {
    const folder = this.#folders.get(this.#init.hosts[index]!)!;
    const copy = new RemoteCopy(folder, {
      ...this.#components,
      index,
      outputFile,
      attempt: this.#attemptOf(index, restarts, folder),
      isWanted: () => this.#waitsForLostHosts,
      onEvent: (event) => this.#record(index, event),
    });
    this.#running.add(copy);
    const exit = await copy.ended;
    this.#running.delete(copy);
    this.#hasSuccessfulCopy ||= exit?.code === 0;
    if (exit !== null)
      this.#results.log({ atMs: systemClock.nowMs(), peer: 'runner', type: 'peer-exited', index, ...exit });
    return exit;
  }

  #attemptOf(shard: number, restarts: number, folder: RemoteFolder): Attempt {
    const { hosts, port, state, scenario } = this.#init;
    const { localRank, localSize, listen } = placeOnHost(hosts, shard, port);
    // Hosts may not resolve each other's names, so peers join by IP address.
    const join = [...this.#addresses].flatMap(([other, addresses]) =>
      addresses.filter(
        (address) =>
          other !== shard &&
          (hosts[other] === hosts[shard] || isExternallyReachable(address) || !addresses.some(isExternallyReachable)),
      ),
    );
    return {
      name: `${shard}-${restarts}`,
      localRank,
      localSize,
      state: remotePath(`${state ?? `${folder.path}/state`}/${shard}/run-${RUN_PLACEHOLDER}`),
      variables: {
        ...copyVariables(scenario, shard),
        MURMUR_LISTEN: listen.join(),
        MURMUR_JOIN: join.slice(0, MAX_JOIN_ADDRESSES).join(),
      },
    };
  }

  #record(shard: number, event: PeerEvent): void {
    this.#results.log(event);
    this.#isTraining ||= event.type === 'started' && this.#failure === null;
    this.#hasSharedModel ||= event.type === 'finished' && event.report.model === 'shared';
    if (event.type !== 'listening') return;
    // A peer has a new ID in each run, and after it has lost its state.
    this.#addresses.set(
      shard,
      event.addresses.map((address) => address.replace(/\/p2p\/\w+$/, '')),
    );
    this.#firstListens.notify();
  }

  readonly #stop = (): void => {
    this.#isStopping = true;
    this.#firstListens.notify();
    for (const copy of this.#running) this.#stops.push(copy.stop());
  };

  /** Removes the hosts' folders, unless they hold the checkpoints of an unfinished run. */
  async #clear(copies: readonly EndedCopy[]): Promise<void> {
    const { hosts, state } = this.#init;
    const holdsTraining =
      state === null && this.#isTraining && !(this.#hasSharedModel && copies.every(({ exit }) => exit?.code === 0));
    const remarks = [...this.#folders].map(([host, folder]) => {
      if (copies.some(({ index, exit }) => hosts[index] === host && exit === null))
        return `gave up on ${host}; its script may still be running, with its files in ${folder.path}`;
      return holdsTraining
        ? `the checkpoints of ${host} remain in ${folder.path}/state; to resume, move that folder to the one that you pass as --state`
        : folder.remove();
    });
    for (const remark of await Promise.all(remarks)) if (remark !== null) this.#components.notify(remark);
  }
}
