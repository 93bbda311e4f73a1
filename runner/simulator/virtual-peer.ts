import type { CheckpointStore } from '../../peer/checkpoint/checkpoint-format.ts';
import type { PeerEvent, PeerReport } from '../../peer/events/events.ts';
import { OwnShard } from '../../peer/membership/shard-assignment.ts';
import { Peer } from '../../peer/peer.ts';
import { Replica, type ReplicaInit } from '../../peer/replica/replica.ts';
import type { ArrivedFrame } from '../../peer/replica/replica-host.ts';
import type { RoundRunnerInit, RunnerEnvironment } from '../../peer/replica/round-runner.ts';
import type { Network } from '../../protocols/network.ts';
import type { decodeStatus } from '../../protocols/status/messages.ts';
import { addressOf } from '../../protocols/transports/simulated/addresses.ts';
import type { SimulatedHub } from '../../protocols/transports/simulated/hub.ts';
import type { UpdateReader } from '../../protocols/updates/update-reader.ts';
import { Identity } from '../../src/sum/identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { VersionVector } from '../../src/sum/version-vector.ts';
import type { Clock } from '../../src/support/clock.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import type { VirtualMachine } from './virtual-machine.ts';
import { VirtualReplica, type VirtualTrainer } from './virtual-replica.ts';

/**
 * Makes what a simulated process learns with. One in another thread has a reader and a replica of its own, into which nobody
 * looks.
 */
export type CreateTrainer = (
  init: RoundRunnerInit,
  around: Required<RunnerEnvironment> & { readonly clock: Clock },
) => VirtualTrainer;

export interface VirtualPeerComponents {
  readonly createTrainer: CreateTrainer;
  readonly clock: Clock;
  readonly hub: SimulatedHub;
  readonly machine: VirtualMachine;
  /** These are shared by all peers. */
  readonly reader: UpdateReader;
  readonly readStatus: typeof decodeStatus;
}

export interface VirtualPeerInit {
  readonly index: number;
  readonly config: SwarmConfig;
  readonly logBytes?: number;
  readonly checkpointSeconds?: number;
  /** Nobody comes back to them where nothing befalls a swarm. */
  readonly keepsCheckpoints: boolean;
  readonly drawIncarnation: () => bigint;
  readonly emit: (event: PeerEvent) => void;
  readonly onPublished?: (update: ArrivedFrame) => void;
  readonly watch?: PeerWatch;
  /** Takes the replica that a peer ships, and tells where it will be; left out, nobody does. */
  readonly keepShipped?: (peer: PeerName, file: Uint8Array) => string;
}

/** Sees what passes through the parts of every process that is started. */
export interface PeerWatch {
  readonly replica?: (peer: PeerName, start: Int32Array, init: ReplicaInit) => Replica;
  readonly network: (network: Network) => void;
}

export function peerName(index: number): PeerName {
  return `peer-${index}`;
}

export function peerIndex(name: PeerName): number {
  return Number(name.slice('peer-'.length));
}

/** So many join one planned peer, so that none of hundreds is dialed by all. */
const JOINERS = 16;

/** A simulated machine with a disk, on which one peer process runs after the other. */
export class VirtualPeer {
  readonly index: number;
  readonly name: string;
  readonly #components: VirtualPeerComponents;
  readonly #init: VirtualPeerInit;
  /** Of the process that runs; null while none does. */
  life: Promise<PeerReport> | null = null;
  /** Of the process that runs, from when it has loaded it; null where it is in another thread. */
  replica: Replica | null = null;
  #trainer: VirtualTrainer | null = null;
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

  /** What the replica of the process that runs has taken. */
  get taken(): VersionVector {
    return this.#peer?.metrics.inbox.taken ?? new VersionVector();
  }

  /** S of the process that runs; a copy. */
  values(): Int32Array {
    return this.#trainer!.sumState().values;
  }

  start(): void {
    const { clock, hub, machine, reader, readStatus } = this.#components;
    const { index, config, logBytes, checkpointSeconds, keepsCheckpoints, drawIncarnation } = this.#init;
    const { emit, onPublished, watch, keepShipped } = this.#init;
    this.#power = new AbortController();
    const { signal } = this.#power;
    const identity = new Identity(this.name, drawIncarnation);
    const shard = index % config.peers;
    const createTrainer = (checkpoint: Uint8Array | null) => {
      const createReplica = (start: Int32Array, init: ReplicaInit) => {
        const replica = watch?.replica?.(this.name, start, init) ?? new Replica(start, init);
        if (!signal.aborted) this.replica = replica;
        return replica;
      };
      const init = { shard, origin: identity.origin, checkpoint };
      const trainer = this.#components.createTrainer(init, { clock, reader, createReplica });
      if (!signal.aborted) this.#trainer = trainer;
      return trainer;
    };
    const replica = new VirtualReplica(createTrainer, {
      clock,
      machine,
      onPublished: (bytes) => signal.aborted || onPublished?.({ origin: identity.origin, bytes }),
      // Who has crashed leaves nothing.
      keepShipped: (file) => (signal.aborted ? null : (keepShipped?.(this.name, file) ?? null)),
    });
    const network = hub.network(this.name);
    watch?.network(network);
    const peer = new Peer(
      { network, clock, replica, reader, readStatus, ...(keepsCheckpoints && { checkpoints: this.#store(signal) }) },
      {
        config,
        shard: new OwnShard(shard),
        identity,
        join: this.#others(),
        emit: (event) => signal.aborted || emit(event),
        signal,
        logBytes,
        checkpointSeconds,
      },
    );
    this.#isFirstStart = false;
    this.#peer = peer;
    this.life = peer.run();
    // Whoever waits for it hears of its failure, if it has not crashed by then.
    this.life.catch(() => {});
  }

  crash(): void {
    this.life = null;
    this.replica = null;
    this.#trainer = null;
    this.#peer = null;
    this.#power.abort();
    this.#components.hub.cut(this.name);
  }

  freezeDisk(): void {
    this.#diskFrozen = true;
  }

  /** Changes what it takes of the usual times. */
  slow(slowness: number): void {
    this.#components.machine.slowness = slowness;
  }

  /** The first peer starts the run, each planned one joins one before it; whoever comes later asks all of them. */
  #others(): string[] {
    const { config } = this.#init;
    if (this.#isFirstStart && this.index < config.peers) {
      return this.index === 0 ? [] : [addressOf(peerName(Math.floor((this.index - 1) / JOINERS)))];
    }
    const names = Array.from({ length: config.peers }, (_, index) => peerName(index));
    return names.filter((name) => name !== this.name).map(addressOf);
  }

  #store(power: AbortSignal): CheckpointStore {
    return {
      place: `the disk of ${this.name}`,
      load: async () => this.#disk?.slice() ?? null,
      save: async (checkpoint) => {
        if (!power.aborted && !this.#diskFrozen) this.#disk = checkpoint;
      },
    };
  }
}
