import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { dirname, join } from 'node:path';
import type { PeerEvent } from '../../peer/events/events.ts';
import type { Manifest } from '../../src/manifest.ts';
import type { Clock } from '../../src/support/clock.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { RunEvent, RunnerEvent } from '../sinks/event-sink.ts';
import { dealOut, indexByShard } from './dealt-peers.ts';
import { freePort } from './free-port.ts';
import { exitError, isOfAll, type PeerExit, type PeerProcess, startPeerProcess } from './peer-process.ts';
import type { PeerCommand } from './prepared-process.ts';
import { killAll, stopAll } from './stop-peers.ts';

/** How long the first peer may take to listen: it loads its libraries and binds a port, slow machines included. */
export const LISTEN_TIMEOUT_MS = 60_000;
/**
 * After the last sign that a peer comes to its end, others whose time is up or whose run is over are waited for this long, and so
 * much longer for each planned one: they linger and evaluate, many of them at a time.
 */
export const GRACE_MS = 90_000;
export const GRACE_MS_PER_PEER = 4_000;
/**
 * And for so many times as long as the slowest needs for the whole test set: each scores its file and its own weights, while all others do
 * the same. On two processors a residual network takes four peers three minutes.
 */
const SCORINGS = 4;
const LOOPBACK = '127.0.0.1';

/** Why a swarm's run was over. */
export type SwarmEnding =
  /** Who was not lost came to its end. */
  | { readonly kind: 'finished' }
  /** It was long time, and some had to be stopped. */
  | { readonly kind: 'overdue'; readonly unfinished: number }
  | { readonly kind: 'interrupted' }
  | { readonly kind: 'failed'; readonly error: MurmurError };

export interface SwarmComponents {
  /** Hears all events, as they come. */
  readonly emit: (event: RunEvent) => void;
  readonly clock: Clock;
  readonly peerCommand: PeerCommand;
  /** Aborts when the user wants the run to stop. */
  readonly interrupt: AbortSignal;
  /** Where each process runs, by its first peer; left out: all on this host. */
  readonly places?: readonly PeerPlace[];
}

/** A host for peers. */
export interface PeerPlace {
  /** Its IPv4 address. */
  readonly address: string;
  /** What has a command run there when it is put before it. */
  readonly before: readonly string[];
}

export interface SwarmInit {
  readonly manifest: Manifest;
  readonly manifestFile: string;
  /** Of each peer, where each has data of its own; it then has a process of its own, too. */
  readonly ownFolders: readonly string[] | null;
  /** How many the peers are dealt out to; null gives each its own. */
  readonly processes: number | null;
}

/**
 * Runs every peer of a manifest in a child process, all at once: the others join the first peer. The run goes on
 * without those that die while it trains. Returns when none is left running, whatever happened: the others came to their end,
 * input that all share was refused, the user interrupted, or time was up.
 */
export async function runSwarm(components: SwarmComponents, init: SwarmInit): Promise<SwarmEnding> {
  const swarm = new Swarm(components, init);
  let ending = await swarm.run();
  // The others would look for it in vain, and nothing is learned yet.
  if (swarm.lostItsFirst && !components.interrupt.aborted) ending = await new Swarm(components, init).run();
  components.emit({ atMs: components.clock.nowMs(), peer: 'runner', type: 'run-ended', ending: ending.kind });
  return ending;
}

interface Addresses {
  /** Left out: any free port. */
  readonly listen?: string;
  readonly join?: string;
}

/** A process that runs, and the peers in it. */
interface Host {
  readonly indices: readonly number[];
  readonly process: PeerProcess;
  /** Where the first of them listens; null before. */
  address: string | null;
}

class Swarm {
  readonly #components: SwarmComponents;
  readonly #manifest: Manifest;
  readonly #manifestFile: string;
  readonly #ownFolders: readonly string[] | null;
  /** Indices of the peers of each process. */
  readonly #dealt: readonly (readonly number[])[];
  readonly #hosts = new Set<Host>();
  /** Where the first peer is to listen. */
  #first = '';
  readonly #trained = new Set<number>();
  readonly #finishing = new Set<number>();
  readonly #finished = new Set<number>();
  /** Peers that were started once more. */
  readonly #restarted = new Set<number>();
  /** The first peer died before anybody trained. */
  lostItsFirst = false;
  /** Why the first that was lost is. */
  #loss: MurmurError | null = null;
  /** Aborts once, with the first ending as its reason. */
  readonly #ended = new AbortController();
  #testSamples: number | null = null;
  /** What the slowest peer took, or would have taken, to score the whole test set. */
  #scoringMs = 0;
  /** When the time of the peer that began last is up. */
  #dueMs = 0;
  /** Whether somebody finished for a reason that holds for all. */
  #isOver = false;
  #cancelListening = () => {};
  #cancelDeadline = () => {};

  constructor(components: SwarmComponents, { manifest, manifestFile, processes, ownFolders }: SwarmInit) {
    this.#ownFolders = ownFolders;
    this.#components = components;
    this.#manifest = manifest;
    this.#manifestFile = manifestFile;
    this.#dealt = dealOut(manifest.peers, processes ?? manifest.peers);
  }

  async run(): Promise<SwarmEnding> {
    const { clock, interrupt } = this.#components;
    const onInterrupt = () => this.#end({ kind: 'interrupted' });
    interrupt.addEventListener('abort', onInterrupt);
    this.#first = this.#listenOn(0, await freePort());
    if (interrupt.aborted) onInterrupt();
    else {
      for (const indices of this.#dealt) {
        this.#start(indices, indices[0] === 0 ? { listen: this.#first } : { join: this.#first });
      }
      this.#cancelListening = clock.after(LISTEN_TIMEOUT_MS, () => this.#endUnheard());
      await once(this.#ended.signal, 'abort');
    }
    interrupt.removeEventListener('abort', onInterrupt);
    this.#cancelListening();
    this.#cancelDeadline();
    const isEnding = ({ indices }: Host) => indices.some((index) => this.#finishing.has(index));
    if (this.lostItsFirst) await killAll([...this.#hosts]);
    else await stopAll(clock, [...this.#hosts], isEnding);
    return this.#ended.signal.reason as SwarmEnding;
  }

  #listenOn(index: number, port: number): string {
    return `/ip4/${this.#components.places?.[index]?.address ?? LOOPBACK}/tcp/${port}`;
  }

  #start(indices: readonly number[], { listen = this.#listenOn(indices[0]!, 0), join: joined }: Addresses): void {
    const threads = Math.max(1, Math.floor(availableParallelism() / this.#dealt.length));
    const hosted = [...indices.flatMap((index) => ['--shard', `${index}`]), '--threads', `${threads}`];
    const localRank = ['--local-rank', `${this.#dealt.findIndex((dealt) => dealt.includes(indices[0]!))}`];
    const joins = joined === undefined ? [] : ['--join', joined];
    const files = ['--run', this.#manifestFile, '--replicas', join(dirname(this.#manifestFile), 'replicas')];
    const own = this.#ownFolders === null ? [] : ['--data', this.#ownFolders[indices[0]!]!];
    const args = ['peer', '--json', ...files, ...own, ...hosted, ...localRank, '--listen', listen, ...joins];
    const onInvalidLine = () => this.#note({ type: 'invalid-line', index: indices[0]! });
    const indexOf = indexByShard(indices);
    const { peerCommand, places } = this.#components;
    const { module, execArgv } = peerCommand;
    // One that was prepared is on this host.
    const command = places === undefined ? peerCommand : { module, execArgv, before: places[indices[0]!]!.before };
    const process = startPeerProcess(command, args, {
      onEvent: (event) => {
        const index = indexOf(event);
        if (index === undefined) onInvalidLine();
        else this.#onEvent(host, index, event);
      },
      onInvalidLine,
    });
    const host: Host = { indices, process, address: null };
    this.#hosts.add(host);
    for (const index of indices) this.#note({ type: 'peer-started', index, pid: process.pid ?? null });
    this.#beginsNow();
    process.exited.then((exit) => this.#onExit(host, exit));
  }

  #onEvent(host: Host, index: number, event: PeerEvent): void {
    this.#components.emit({ index, ...event });
    switch (event.type) {
      case 'listening':
        host.address ??= loopbackOf(event.addresses);
        this.#beginsNow();
        if (index === 0) this.#cancelListening();
        break;
      case 'ready':
        this.#testSamples = event.testSamples;
        break;
      case 'started':
        this.#trained.add(index);
        break;
      case 'evaluation':
        this.#scoringMs = Math.max(
          this.#scoringMs,
          1000 * event.tookSeconds * (event.whole ? 1 : this.#standInsPerSet()),
        );
        break;
      case 'finishing':
        this.#finishing.add(index);
        this.#isOver ||= event.reason === 'target' || event.reason === 'samples';
        this.#extendDeadline();
        break;
      case 'finished':
        this.#finished.add(index);
        this.#extendDeadline();
        break;
    }
  }

  /** How often the samples that are scored while a run goes on make up the test set. */
  #standInsPerSet(): number {
    return Math.max(1, (this.#testSamples ?? 0) / this.#manifest.evaluation.samples);
  }

  #onExit(host: Host, exit: PeerExit): void {
    const { indices } = host;
    const { code, signal } = exit;
    for (const index of indices) this.#note({ type: 'peer-exited', index, code, signal });
    this.#hosts.delete(host);
    if (this.#ended.signal.aborted) return;
    this.#extendDeadline();
    const lost = indices.find((index) => !this.#finished.has(index));
    if (lost !== undefined) this.#lose(indices, exitError(`${lost + 1} of ${this.#manifest.peers}`, exit));
    if (this.#hosts.size > 0) return;
    const noneFinished = this.#loss !== null && this.#finished.size === 0;
    this.#end(noneFinished ? { kind: 'failed', error: this.#loss! } : { kind: 'finished' });
  }

  /** The others go on without them; those that died before they trained are awaited, and started once more. */
  #lose(indices: readonly number[], error: MurmurError): void {
    const first = indices[0]!;
    this.#loss ??= error;
    const hasTrained = indices.some((index) => this.#trained.has(index));
    // A peer that has trained had accepted the shared input, and an error in private data concerns only their owner.
    const isOwnData = this.#ownFolders !== null && (error.code === 'DATA_CORRUPT' || error.code === 'DATA_MISSING');
    const affectsAll = isOfAll(error) && !hasTrained && !isOwnData;
    this.lostItsFirst = first === 0 && this.#trained.size === 0 && !affectsAll;
    if (affectsAll || this.lostItsFirst) {
      this.#end({ kind: 'failed', error });
      return;
    }
    if (this.#isOver || this.#restarted.has(first) || hasTrained) return;
    this.#restarted.add(first);
    const address = [...this.#hosts].find((other) => other.address !== null)?.address;
    this.#start(indices, { join: address ?? this.#first });
  }

  #endUnheard(): void {
    const hint = 'events.jsonl of the run tells how far it was';
    const waitedFor = 'the first peer to listen';
    const error = new MurmurError({ code: 'TIMED_OUT', waitedFor, timeoutMs: LISTEN_TIMEOUT_MS, hint });
    this.#end({ kind: 'failed', error });
  }

  /** The first one counts. */
  #end(ending: SwarmEnding): void {
    this.#ended.abort(ending);
  }

  /** Each peer counts its time from when it begins: among many, on a busy machine, long after the first. */
  #beginsNow(): void {
    this.#dueMs = this.#components.clock.nowMs() + 1000 * this.#manifest.limits.seconds;
    this.#extendDeadline();
  }

  /** Waits anew: until all should be at their end, and then for as long as one after the other gets there. */
  #extendDeadline(): void {
    if (this.#ended.signal.aborted) return;
    const { clock } = this.#components;
    const { peers } = this.#manifest;
    const leftMs = this.#isOver ? 0 : Math.max(0, this.#dueMs - clock.nowMs());
    this.#cancelDeadline();
    const graceMs = GRACE_MS + GRACE_MS_PER_PEER * peers + SCORINGS * this.#scoringMs;
    this.#cancelDeadline = clock.after(leftMs + graceMs, () =>
      this.#end({ kind: 'overdue', unfinished: peers - this.#finished.size }),
    );
  }

  #note(event: DistributiveOmit<RunnerEvent, 'atMs' | 'peer'>): void {
    this.#components.emit({ atMs: this.#components.clock.nowMs(), peer: 'runner', ...event });
  }
}

function loopbackOf(addresses: readonly string[]): string | null {
  return addresses.find((each) => each.startsWith(`/ip4/${LOOPBACK}/`)) ?? addresses[0] ?? null;
}

type DistributiveOmit<T, K extends PropertyKey> = T extends unknown ? Omit<T, K> : never;
