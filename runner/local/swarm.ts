import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { dirname, join } from 'node:path';
import type { PeerEvent } from '../../peer/events/events.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import type { RunEvent, RunnerEvent } from '../sinks/event-sink.ts';
import { freePort } from './free-port.ts';
import { affectsAllPeers, exitError, type PeerExit, type PeerProcess, startPeerProcess } from './peer-process.ts';
import type { PeerCommand } from './prepared-process.ts';
import { killAll, stopAll } from './stop-peers.ts';

/** The time for the first peer to load its libraries and bind a port, with a margin for slow machines. */
export const LISTEN_TIMEOUT_MS = 60_000;
/**
 * How long to wait for the remaining peers once the run is over, counted from the last sign of progress. It grows with
 * the number of peers, because they all drain and evaluate at the same time.
 */
export const GRACE_MS = 90_000;
export const GRACE_MS_PER_PEER = 4_000;
/**
 * The grace period also includes this many evaluations of the whole test set by the slowest peer. Each peer evaluates
 * both its model file and its local weights, which takes three minutes for four ResNet peers on two cores.
 */
const GRACE_EVALUATIONS = 4;
const LOOPBACK = '127.0.0.1';

/** How a run ended. */
export type SwarmEnding =
  /** All surviving peers finished. */
  | { readonly kind: 'finished' }
  /** Some peers were stopped because the grace period expired. */
  | { readonly kind: 'overdue'; readonly unfinished: number }
  | { readonly kind: 'interrupted' }
  | { readonly kind: 'failed'; readonly error: MurmurError };

export interface SwarmComponents {
  /** Called with every event. */
  readonly emit: (event: RunEvent) => void;
  readonly clock: Clock;
  readonly peerCommand: PeerCommand;
  /** Aborts when the user wants the run to stop. */
  readonly interrupt: AbortSignal;
  /** The host of each process, indexed by its first peer. By default, all run on this host. */
  readonly places?: readonly PeerPlace[];
}

/** A host for peers. */
export interface PeerPlace {
  /** Its IPv4 address. */
  readonly address: string;
  /** The command prefix that runs a program on this host. */
  readonly before: readonly string[];
}

export interface SwarmInit {
  readonly manifest: Manifest;
  readonly manifestFile: string;
  /**
   * Each peer's private data folder, or null if the data are shared. Peers with private data run in separate processes.
   */
  readonly ownFolders: readonly string[] | null;
  /** The number of processes that the peers share, or null for one per peer. */
  readonly processes: number | null;
}

/**
 * Runs all peers of a manifest in child processes, which join the first peer. The run continues without peers that die
 * during training. Resolves when every process has exited, whether the run finished, failed, timed out or was
 * interrupted.
 */
export async function runSwarm(components: SwarmComponents, init: SwarmInit): Promise<SwarmEnding> {
  const swarm = new Swarm(components, init);
  let ending = await swarm.run();
  // The other peers could never join the first one, and no training is lost, so restart the whole swarm once.
  if (swarm.lostFirstPeer && !components.interrupt.aborted) ending = await new Swarm(components, init).run();
  components.emit({ atMs: components.clock.nowMs(), peer: 'runner', type: 'run-ended', ending: ending.kind });
  return ending;
}

interface Addresses {
  /** The default is any free port. */
  readonly listen?: string;
  readonly join?: string;
}

/** A running process and the indices of its peers. */
interface Host {
  readonly indices: readonly number[];
  readonly process: PeerProcess;
  /** The address of its first peer, or null until that peer is listening. */
  address: string | null;
}

class Swarm {
  readonly #components: SwarmComponents;
  readonly #manifest: Manifest;
  readonly #manifestFile: string;
  readonly #ownFolders: readonly string[] | null;
  /** The peer indices of each process. */
  readonly #assigned: readonly (readonly number[])[];
  readonly #hosts = new Set<Host>();
  /** The address of the swarm's first peer. */
  #first = '';
  readonly #trained = new Set<number>();
  readonly #finishing = new Set<number>();
  readonly #finished = new Set<number>();
  /** Peers that have been restarted. */
  readonly #restarted = new Set<number>();
  /** Whether the first peer died before any peer started training. */
  lostFirstPeer = false;
  /** The error of the first peer that was lost. */
  #loss: MurmurError | null = null;
  /** Aborts once, with the first ending as its reason. */
  readonly #ended = new AbortController();
  #testSamples: number | null = null;
  /** The slowest peer's measured or estimated time to evaluate the whole test set. */
  #evaluationMs = 0;
  /** When the time limit of the last peer to start expires. */
  #dueMs = 0;
  /** Whether a peer finished because the swarm reached its target or sample limit. */
  #isOver = false;
  #cancelListening = () => {};
  #cancelDeadline = () => {};

  constructor(components: SwarmComponents, { manifest, manifestFile, processes, ownFolders }: SwarmInit) {
    this.#ownFolders = ownFolders;
    this.#components = components;
    this.#manifest = manifest;
    this.#manifestFile = manifestFile;
    this.#assigned = assignPeers(manifest.peers, processes ?? manifest.peers);
  }

  async run(): Promise<SwarmEnding> {
    const { clock, interrupt } = this.#components;
    const onInterrupt = () => this.#end({ kind: 'interrupted' });
    interrupt.addEventListener('abort', onInterrupt);
    this.#first = this.#listenOn(0, await freePort());
    if (interrupt.aborted) onInterrupt();
    else {
      for (const indices of this.#assigned) {
        this.#start(indices, indices[0] === 0 ? { listen: this.#first } : { join: this.#first });
      }
      this.#cancelListening = clock.after(LISTEN_TIMEOUT_MS, () => this.#failToListen());
      await once(this.#ended.signal, 'abort');
    }
    interrupt.removeEventListener('abort', onInterrupt);
    this.#cancelListening();
    this.#cancelDeadline();
    const isEnding = ({ indices }: Host) => indices.some((index) => this.#finishing.has(index));
    if (this.lostFirstPeer) await killAll([...this.#hosts]);
    else await stopAll(clock, [...this.#hosts], isEnding);
    return this.#ended.signal.reason as SwarmEnding;
  }

  #listenOn(index: number, port: number): string {
    return `/ip4/${this.#components.places?.[index]?.address ?? LOOPBACK}/tcp/${port}`;
  }

  #start(indices: readonly number[], { listen = this.#listenOn(indices[0]!, 0), join: joined }: Addresses): void {
    const threads = Math.max(1, Math.floor(availableParallelism() / this.#assigned.length));
    const hosted = [...indices.flatMap((index) => ['--shard', `${index}`]), '--threads', `${threads}`];
    const localRank = ['--local-rank', `${this.#assigned.findIndex((assigned) => assigned.includes(indices[0]!))}`];
    const joins = joined === undefined ? [] : ['--join', joined];
    const files = ['--run', this.#manifestFile, '--replicas', join(dirname(this.#manifestFile), 'replicas')];
    const own = this.#ownFolders === null ? [] : ['--data', this.#ownFolders[indices[0]!]!];
    const args = ['peer', '--json', ...files, ...own, ...hosted, ...localRank, '--listen', listen, ...joins];
    const onInvalidLine = () => this.#note({ type: 'invalid-line', index: indices[0]! });
    const indexOf = indexByShard(indices);
    const { peerCommand, places } = this.#components;
    const { module, execArgv } = peerCommand;
    // A prepared process runs on this host, so it cannot be used for a virtual host.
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
    this.#restartTimeLimit();
    process.exited.then((exit) => this.#onExit(host, exit));
  }

  #onEvent(host: Host, index: number, event: PeerEvent): void {
    this.#components.emit({ index, ...event });
    switch (event.type) {
      case 'listening':
        host.address ??= loopbackOf(event.addresses);
        this.#restartTimeLimit();
        if (index === 0) this.#cancelListening();
        break;
      case 'ready':
        this.#testSamples = event.testSamples;
        break;
      case 'started':
        this.#trained.add(index);
        break;
      case 'evaluation':
        this.#evaluationMs = Math.max(
          this.#evaluationMs,
          1000 * event.tookSeconds * (event.whole ? 1 : this.#testSetRatio()),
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

  /** Returns the size of the test set relative to the evaluation subset. */
  #testSetRatio(): number {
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

  /**
   * Handles a process that died. If its peers had not started training, it is restarted once, because the others wait
   * for them.
   */
  #lose(indices: readonly number[], error: MurmurError): void {
    const first = indices[0]!;
    this.#loss ??= error;
    const hasTrained = indices.some((index) => this.#trained.has(index));
    // An error does not affect the others if this peer has already trained on the shared input, or if it is in private
    // data.
    const isOwnData = this.#ownFolders !== null && (error.code === 'DATA_CORRUPT' || error.code === 'DATA_MISSING');
    const affectsAll = affectsAllPeers(error) && !hasTrained && !isOwnData;
    this.lostFirstPeer = first === 0 && this.#trained.size === 0 && !affectsAll;
    if (affectsAll || this.lostFirstPeer) {
      this.#end({ kind: 'failed', error });
      return;
    }
    if (this.#isOver || this.#restarted.has(first) || hasTrained) return;
    this.#restarted.add(first);
    const address = [...this.#hosts].find((other) => other.address !== null)?.address;
    this.#start(indices, { join: address ?? this.#first });
  }

  #failToListen(): void {
    const hint = "see events.jsonl in the run's folder";
    const waitedFor = 'the first peer to listen';
    const error = new MurmurError({ code: 'TIMED_OUT', waitedFor, timeoutMs: LISTEN_TIMEOUT_MS, hint });
    this.#end({ kind: 'failed', error });
  }

  /** Ends the run. Only the first call has an effect. */
  #end(ending: SwarmEnding): void {
    this.#ended.abort(ending);
  }

  /**
   * Restarts the time limit. Each peer counts from its own start, which can be long after the first on a busy machine.
   */
  #restartTimeLimit(): void {
    this.#dueMs = this.#components.clock.nowMs() + 1000 * this.#manifest.limits.seconds;
    this.#extendDeadline();
  }

  /** Resets the deadline to the remaining time limit plus the grace period. */
  #extendDeadline(): void {
    if (this.#ended.signal.aborted) return;
    const { clock } = this.#components;
    const { peers } = this.#manifest;
    const leftMs = this.#isOver ? 0 : Math.max(0, this.#dueMs - clock.nowMs());
    this.#cancelDeadline();
    const graceMs = GRACE_MS + GRACE_MS_PER_PEER * peers + GRACE_EVALUATIONS * this.#evaluationMs;
    this.#cancelDeadline = clock.after(leftMs + graceMs, () =>
      this.#end({ kind: 'overdue', unfinished: peers - this.#finished.size }),
    );
  }

  #note(event: DistributiveOmit<RunnerEvent, 'atMs' | 'peer'>): void {
    this.#components.emit({ atMs: this.#components.clock.nowMs(), peer: 'runner', ...event });
  }
}

/** Assigns peers 0 to `peers - 1` round-robin to at most `processes` processes. */
function assignPeers(peers: number, processes: number): number[][] {
  const assigned = Array.from({ length: Math.min(peers, processes) }, (): number[] => []);
  for (let index = 0; index < peers; index++) assigned[index % assigned.length]!.push(index);
  return assigned;
}

/** Returns a function that maps an event to its peer's index, which each peer's first event reveals as its shard. */
function indexByShard(indices: readonly number[]): (event: PeerEvent) => number | undefined {
  const byName = new Map<PeerName, number>();
  return (event) => {
    if (event.type === 'listening' && event.shard !== null && indices.includes(event.shard)) {
      byName.set(event.peer, event.shard);
    }
    return byName.get(event.peer);
  };
}

function loopbackOf(addresses: readonly string[]): string | null {
  return addresses.find((each) => each.startsWith(`/ip4/${LOOPBACK}/`)) ?? addresses[0] ?? null;
}

type DistributiveOmit<T, K extends PropertyKey> = T extends unknown ? Omit<T, K> : never;
