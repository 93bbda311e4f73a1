import { closeSync, constants, openSync, writeSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { FileTail } from '../local/file-tail.ts';
import { jsonIn } from '../logs/read-log.ts';
import { type Entry, entrySchema, type ReadyHost } from './agent/protocol.ts';
import type { Frame } from './frames.ts';
import { followScript } from './host-scripts.ts';
import type { RemoteFolder } from './remote-folder.ts';
import type { RemoteProcess } from './remote-host.ts';

const RECONNECT_MS = 2_000;

export interface FollowedHostInit {
  readonly shards: readonly number[];
  /** The name of the journal on the host, and the path of its local copy. */
  readonly journal: string;
  readonly mirror: string;
  readonly onEntry: (entry: Entry) => void;
  readonly notify: (line: string) => void;
}

/**
 * Mirrors a host's journal, and reads each entry once. Every byte is written at its own offset, so a connection may break anywhere, and
 * several processes may follow one run.
 */
export class FollowedHost {
  readonly folder: RemoteFolder;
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
  readonly #init: FollowedHostInit;
  readonly #tail: FileTail;
  #remote: RemoteProcess | null = null;
  #request: 'stop' | 'abort' | null = null;

  constructor(folder: RemoteFolder, init: FollowedHostInit) {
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

  /** Reads what the mirror has. */
  replay(): void {
    this.#tail.poll();
  }

  /** Follows the journal until the agent has exited, and reconnects for as long as that is wanted. */
  async follow(isWanted: () => boolean, detach: AbortSignal): Promise<void> {
    const drop = () => this.#remote?.abandon('');
    detach.addEventListener('abort', drop);
    while (!this.isOver && !detach.aborted) {
      const wasLost = this.lost !== null;
      const isLastTry = wasLost && !isWanted();
      await this.connect(true);
      if (this.isOver || detach.aborted || isLastTry) break;
      if (!wasLost) this.#init.notify(`lost ${this.name} (${this.lost}); reconnecting`);
      await delay(RECONNECT_MS);
    }
    detach.removeEventListener('abort', drop);
  }

  /** See `followScript`. A host that is out of reach is asked when it responds. */
  request(line: 'stop' | 'abort'): void {
    this.#request = line;
    this.#remote?.send(line);
  }

  /** Uses one connection. See `followScript`. */
  async connect(waits: boolean): Promise<void> {
    const { host, path } = this.folder;
    const descriptor = openSync(this.mirror, constants.O_WRONLY | constants.O_CREAT);
    let { offset } = this.#tail;
    const receive = ({ kind, payload }: Frame) => {
      this.#noteAnswer();
      if (kind === 'gone') this.gone = payload;
      if (kind !== 'data') return;
      const bytes = Buffer.from(payload, 'base64');
      if (writeSync(descriptor, bytes, 0, bytes.length, offset) < bytes.length)
        throw new Error(`cannot write ${this.mirror}; the run goes on`);
      offset += bytes.length;
      this.#tail.poll();
    };
    const remote = host.start(followScript(path, this.#init.journal, offset, waits), receive);
    this.#remote = remote;
    const watchdog = setInterval(() => {
      if (remote.silentSeconds >= host.timeoutSeconds) remote.abandon(`no answer for ${host.timeoutSeconds} s`);
      else if (remote.hasBegun) this.#noteAnswer();
      if (this.#request !== null) remote.send(this.#request);
    }, 1_000);
    const { status, message } = await remote.ended;
    clearInterval(watchdog);
    closeSync(descriptor);
    // Another process may have mirrored the rest, and removed the host's folder.
    this.#tail.poll();
    this.lost = status === 0 ? null : message;
  }

  #noteAnswer(): void {
    if (this.lost !== null) this.#init.notify(`${this.name} is responding again`);
    this.lost = null;
  }

  #read(line: string): void {
    const entry = entrySchema.safeParse(jsonIn(line)).data;
    if (entry === undefined || ('shard' in entry && !this.shards.includes(entry.shard))) return;
    if (entry.type === 'ready') this.ready = entry;
    if (entry.type === 'result') this.results.add(entry.path);
    if (entry.type === 'ended') this.ended = entry;
    this.#init.onEntry(entry);
  }
}
