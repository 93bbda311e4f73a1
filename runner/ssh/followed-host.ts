import { constants, writeSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { type MurmurError, peerFailed } from '../../src/support/errors.ts';
import { openFile } from '../../src/system/open-file.ts';
import type { Frame } from '../launch/frames.ts';
import { type Entry, entrySchema, type ReadyHost } from '../launch/host/protocol.ts';
import type { RemoteProcess } from '../launch/remote-process.ts';
import { FileTail } from '../local/file-tail.ts';
import { jsonIn } from '../results/logs/read-log.ts';
import type { AgentFolder } from './agent-folder.ts';
import { followScript, type HostRequest } from './host-scripts.ts';

const RECONNECT_MS = 2_000;

export interface FollowedHostInit {
  readonly shards: readonly number[];
  /** The name of the journal on the host, and the path of its local copy. */
  readonly journal: string;
  readonly mirror: string;
  readonly onEntry: (entry: Entry) => void;
  readonly notify: (line: string) => void;
  /** Whether another process may still start the first agent. */
  readonly isLaunching: () => boolean;
}

/**
 * Mirrors a host's journal, and reads each entry once. Every byte is written at its own offset, so a connection may break anywhere, and
 * several processes may follow one run.
 */
export class FollowedHost {
  folder: AgentFolder;
  readonly shards: readonly number[];
  readonly mirror: string;
  ready: ReadyHost | null = null;
  ended: Extract<Entry, { type: 'ended' }> | null = null;
  /** The files to fetch. */
  readonly results = new Set<string>();
  /** Why the host cannot be reached, or null if it can. */
  lost: string | null = null;
  /** Null unless the agent is known not to run. It is then its last error, or empty. */
  gone: string | null = null;
  /** How many agents have been ready there. */
  agents = 0;
  /** How often this process has restarted the agent, and whether it has stopped trying. */
  restarts = 0;
  isGivenUp = false;
  isDiskFull = false;
  /** Whether the present connection has read the journal to its end. */
  isUpToDate = false;
  readonly #init: FollowedHostInit;
  readonly #tail: FileTail;
  #remote: RemoteProcess | null = null;
  #request: HostRequest | null = null;

  constructor(folder: AgentFolder, init: FollowedHostInit) {
    this.folder = folder;
    this.shards = init.shards;
    this.mirror = init.mirror;
    this.#init = init;
    this.#tail = new FileTail(init.mirror, (line) => this.#read(line));
  }

  get name(): string {
    return this.folder.host.name;
  }

  get isOver(): boolean {
    return this.ended !== null || this.gone !== null;
  }

  get mirroredBytes(): number {
    return this.#tail.offset;
  }

  /** Explains why this host has dropped out before training began. */
  startFailure(): MurmurError {
    if (this.lost !== null) return this.folder.host.failure({ status: null, message: this.lost });
    const [problem, hint] = this.isDiskFull
      ? [`the disk of ${this.folder.path} is full`, 'free up space there, for example with murmur clean']
      : this.gone
        ? [`its agent has failed with ${this.gone}`, 'fix that on the host, and launch again']
        : [
            'its agent was killed before training began',
            'unless the host has rebooted, it ends your processes at logout: ask its administrator to set KillUserProcesses=no in logind.conf, or to add you to KillExcludeUsers',
          ];
    return peerFailed(`on ${this.name}`, problem, hint);
  }

  /** Follows another host, which continues this one's journal. */
  moveTo(folder: AgentFolder): void {
    this.#remote?.abandon('it was replaced');
    this.folder = folder;
    this.ended = this.gone = null;
    this.restarts = 0;
    this.isGivenUp = false;
  }

  /** Reads what the mirror has. */
  replay(): void {
    this.#tail.poll();
  }

  /** Follows the journal until the agent has exited, and reconnects for as long as that is wanted. */
  async follow(isWanted: () => boolean, detach: AbortSignal): Promise<void> {
    while (!this.isOver && !detach.aborted) {
      const wasLost = this.lost !== null;
      const isLastTry = wasLost && !isWanted();
      await this.connect(true, detach);
      if (this.isOver || detach.aborted || isLastTry) break;
      if (!wasLost && this.lost !== null) this.#init.notify(`lost ${this.name} (${this.lost}); reconnecting`);
      await delay(RECONNECT_MS);
    }
  }

  /** A host that is out of reach is asked when it responds. */
  request(line: HostRequest): void {
    if (line === this.#request) return;
    this.#request = line;
    this.#remote?.send(line);
  }

  /** Uses one connection. See `followScript`. */
  async connect(waits: boolean, detach?: AbortSignal): Promise<void> {
    const { host, path } = this.folder;
    using mirror = openFile(this.mirror, constants.O_WRONLY | constants.O_CREAT);
    let { offset } = this.#tail;
    const wasLaunching = this.#init.isLaunching();
    const receive = ({ kind, payload }: Frame) => {
      this.#noteAnswer();
      if (kind === 'gone' && !(wasLaunching && this.agents === 0)) this.gone = payload;
      if (kind === 'disk') this.#noteDisk(payload === 'full');
      // The request may have come while the script was starting.
      if (kind === 'alive' && this.#request !== null) this.#remote?.send(this.#request);
      if (kind !== 'data') return;
      const bytes = Buffer.from(payload, 'base64');
      if (writeSync(mirror.fd, bytes, 0, bytes.length, offset) < bytes.length)
        throw new Error(`cannot write ${this.mirror}; the run goes on`);
      offset += bytes.length;
      this.#tail.poll();
    };
    const script = followScript(path, this.#init.journal, { offset, waits, request: this.#request });
    const drop = () => this.#remote?.abandon('');
    detach?.addEventListener('abort', drop);
    const { status, message } = await host.connect(script, receive, (remote) => {
      this.#remote = remote;
      if (detach?.aborted) drop();
    });
    detach?.removeEventListener('abort', drop);
    this.isUpToDate = false;
    // Another process may have mirrored the rest, and removed the host's folder.
    this.#tail.poll();
    this.lost = status === 0 ? null : message;
  }

  #noteDisk(isFull: boolean): void {
    this.isUpToDate = true;
    if (isFull === this.isDiskFull) return;
    this.isDiskFull = isFull;
    this.#init.notify(isFull ? describeFullDisk(this) : `${this.name} has disk space again`);
  }

  #noteAnswer(): void {
    if (this.lost !== null) this.#init.notify(`${this.name} is responding again`);
    this.lost = null;
  }

  #read(line: string): void {
    const entry = entrySchema.safeParse(jsonIn(line)).data;
    if (entry === undefined || ('shard' in entry && !this.shards.includes(entry.shard))) return;
    if (entry.type === 'ready') {
      this.ready = entry;
      this.ended = null;
      this.agents++;
    }
    if (entry.type === 'result') this.results.add(entry.path);
    if (entry.type === 'ended') this.ended = entry;
    this.#init.onEntry(entry);
  }
}

export function describeFullDisk({ name, folder }: FollowedHost): string {
  return `warning: the disk of ${folder.path} on ${name} is full; its peers save no logs, checkpoints or models until you free up space`;
}
