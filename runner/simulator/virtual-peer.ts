import type { ArrivedFrame } from '../../peer/accumulator/update-frames.ts';
import { Accumulator, type AccumulatorInit } from '../../peer/accumulator/vectors/accumulator.ts';
import type { CheckpointStore } from '../../peer/checkpoint/checkpoint-store.ts';
import type { PeerEvent, PeerReport } from '../../peer/events/events.ts';
import { HostedLearner } from '../../peer/learner/hosted-learner.ts';
import { Peer } from '../../peer/learner/peer.ts';
import { OwnShard } from '../../peer/membership/shard-assignment.ts';
import { strategyNamed } from '../../peer/strategies/registry.ts';
import type { Network } from '../../protocols/network.ts';
import type { decodeStatus } from '../../protocols/status/messages.ts';
import { addressOf } from '../../protocols/transports/simulated/addresses.ts';
import type { SimulatedHub } from '../../protocols/transports/simulated/hub.ts';
import type { UpdateReader } from '../../protocols/updates/update-reader.ts';
import type { Coding } from '../../src/config/simulation.ts';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { Identity } from '../../src/sum/identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { VersionVector } from '../../src/sum/version-vector.ts';
import { joinPieces } from '../../src/support/spool.ts';
import type { VirtualClock } from '../../src/system/virtual-clock.ts';
import { CodingTime } from './coding-time.ts';
import { withCodingTime, withPinnedCodingTime } from './learner-coding.ts';
import type { VirtualMachine } from './virtual-machine.ts';
import { onVirtualTime, type VirtualTrainers } from './virtual-trainers.ts';

export interface VirtualPeerComponents {
  readonly trainers: VirtualTrainers;
  readonly clock: VirtualClock;
  readonly hub: SimulatedHub;
  readonly machine: VirtualMachine;
  /** The update and status decoders, which all peers share. */
  readonly reader: UpdateReader;
  readonly readStatus: typeof decodeStatus;
}

/** What all peers of a simulation have in common. */
export interface PeerSetup {
  readonly config: SwarmConfig;
  /** Defaults to `free`. */
  readonly coding?: Coding | undefined;
  /** See `PeerInit`. */
  readonly logBytes?: number;
  readonly checkpointSeconds?: number;
  /** Stores a peer's model file and returns its path. If omitted, the model is not saved. */
  readonly saveModel?: (peer: PeerName, file: Uint8Array) => string;
  /** For tests and studies. Called with every published update. */
  readonly onPublished?: (update: ArrivedFrame) => void;
  readonly watch?: PeerWatch;
}

export interface VirtualPeerInit extends PeerSetup {
  readonly index: number;
  /** Whether to write checkpoints. They are only needed if the run injects faults. */
  readonly keepsCheckpoints: boolean;
  readonly drawIncarnation: () => bigint;
  readonly emit: (event: PeerEvent) => void;
}

/** Hooks that let tests observe the accumulator and the network of every started process. */
export interface PeerWatch {
  readonly accumulator?: (peer: PeerName, start: Int32Array, init: AccumulatorInit) => Accumulator;
  readonly network: (network: Network) => void;
}

export function peerName(index: number): PeerName {
  return `peer-${index}`;
}

export function peerIndex(name: PeerName): number {
  return Number(name.slice('peer-'.length));
}

/**
 * The maximum number of peers that bootstrap from one peer, so that no peer of a large swarm is dialed by all others.
 */
const JOINERS = 16;

/** Returns the addresses to join. At the start, peers join in a tree rooted at peer 0. Later they try every planned peer. */
export function bootstrapAddresses(index: number, peers: number, isFirstStart: boolean): string[] {
  if (isFirstStart && index < peers) return index === 0 ? [] : [addressOf(peerName(Math.floor((index - 1) / JOINERS)))];
  return Array.from({ length: peers }, (_, other) => addressOf(peerName(other))).filter((_, other) => other !== index);
}

/** A simulated machine with a disk. It runs one peer process at a time, and can crash and restart. */
export class VirtualPeer {
  readonly index: number;
  readonly name: string;
  readonly #components: VirtualPeerComponents;
  readonly #init: VirtualPeerInit;
  /** The result of the running process, or null if none is running. */
  life: Promise<PeerReport> | null = null;
  /** The accumulator of the running process. Null if none is running. */
  accumulator: Accumulator | null = null;
  #peer: Peer | null = null;
  #power = new AbortController();
  #disk: Uint8Array | null = null;
  #diskFrozen = false;
  #isFirstStart = true;

  constructor(components: VirtualPeerComponents, init: VirtualPeerInit) {
    this.index = init.index;
    this.name = peerName(init.index);
    this.#components = components;
    this.#init = init;
  }

  /** The updates that the running process has passed to its accumulator. */
  get taken(): VersionVector {
    return this.#peer?.engine.node.metrics.inbox.taken ?? new VersionVector();
  }

  /** Returns a copy of the running process's shared sum. */
  values(): Int32Array {
    return this.accumulator!.copySum().values;
  }

  start(): void {
    const { clock, hub, readStatus } = this.#components;
    const { index, config, logBytes, checkpointSeconds, keepsCheckpoints, drawIncarnation } = this.#init;
    const { emit, watch } = this.#init;
    this.#power = new AbortController();
    const { signal } = this.#power;
    const identity = new Identity(this.name, drawIncarnation);
    const shard = new OwnShard(index % config.peers, { isExclusive: false });
    const codingTime = new CodingTime(clock, this.#init.coding ?? 'free', config.layout.size);
    const learner = this.#createLearner(identity, shard, codingTime, signal);
    const network = hub.network(this.name);
    watch?.network(network);
    const peer = new Peer(
      { network, clock, learner, readStatus, ...(keepsCheckpoints && { checkpoints: this.#store(signal) }) },
      {
        config,
        shard,
        identity,
        join: bootstrapAddresses(index, config.peers, this.#isFirstStart),
        emit: (event) => signal.aborted || emit(event),
        signal,
        logBytes,
        checkpointSeconds,
      },
    );
    peer.engine.planner.streamCosts.charged = codingTime.costs ?? null;
    this.#isFirstStart = false;
    this.#peer = peer;
    this.accumulator = learner.host.accumulator;
    this.life = peer.run();
    // Avoid an unhandled rejection: nothing awaits a process that has crashed.
    this.life.catch(() => {});
  }

  crash(): void {
    this.life = null;
    this.accumulator = null;
    this.#peer = null;
    this.#power.abort();
    this.#components.hub.cut(this.name);
  }

  freezeDisk(): void {
    this.#diskFrozen = true;
  }

  /** Sets the multiplier for this machine's step and evaluation times. */
  slow(slowness: number): void {
    this.#components.machine.slowness = slowness;
  }

  #createLearner(identity: Identity, shard: OwnShard, codingTime: CodingTime, power: AbortSignal): HostedLearner {
    const { clock, machine, reader, trainers } = this.#components;
    const { config, watch, saveModel, coding = 'free' } = this.#init;
    const createAccumulator = (start: Int32Array, init: AccumulatorInit) =>
      watch?.accumulator?.(this.name, start, init) ?? new Accumulator(start, init);
    const onPublished = (bytes: Uint8Array) =>
      power.aborted || this.#init.onPublished?.({ origin: identity.origin, bytes });
    // A crashed process saves no model.
    const storeModel = async (bytes: Uint8Array) => ({
      file: power.aborted ? null : (saveModel?.(this.name, bytes) ?? null),
      replicaBytes: bytes.length,
    });
    const timed = onVirtualTime(() => trainers.createLearner(shard.number, clock), clock, machine);
    const send = strategyNamed(config.exchange.strategy).isPlanned
      ? withCodingTime(timed, codingTime, () => ({
          estimate: this.#peer?.engine.planner.estimate ?? null,
          peersInReach: this.#peer?.engine.node.members.contributing() ?? 1,
        }))
      : withPinnedCodingTime(timed, clock, config, coding, () => this.#peer!.engine.rounds.plan);
    return new HostedLearner(
      { clock, reader, createAccumulator, onPublished, send, storeModel, pause: async () => {} },
      { config, start: trainers.start, origin: identity.origin },
    );
  }

  #store(power: AbortSignal): CheckpointStore {
    return {
      place: `the disk of ${this.name}`,
      load: async () => this.#disk?.slice() ?? null,
      save: async (checkpoint) => {
        const pieces: Uint8Array[] = [];
        if (checkpoint instanceof Uint8Array) pieces.push(checkpoint);
        else for await (const piece of checkpoint) pieces.push(piece);
        const bytes = joinPieces(pieces);
        if (!power.aborted && !this.#diskFrozen) this.#disk = bytes;
        return bytes.length;
      },
    };
  }
}
