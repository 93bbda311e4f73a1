import type { EncodedSnapshot } from '../../protocols/snapshot/recent-snapshots.ts';
import type { Frame } from '../../protocols/updates/frame.ts';
import type { DecodedUpdate, UpdateReader } from '../../protocols/updates/update-reader.ts';
import { FrameReader } from '../../protocols/updates/update-reader.ts';
import { type Delta, partitionRange } from '../../src/sum/delta.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { Mutex } from '../../src/support/mutex.ts';
import type { Random } from '../../src/support/random.ts';
import type { SlicedTask } from '../../src/support/sliced-task.ts';
import { runInSlices } from '../../src/support/sliced-task.ts';
import type { CreateSpool, ReadableBytes } from '../../src/support/spool.ts';
import { joinPieces } from '../../src/support/spool.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import type { Checkpoint, CheckpointHead } from '../checkpoint/checkpoint.ts';
import { NO_PROGRESS } from '../checkpoint/checkpoint.ts';
import type { CheckpointContent } from '../checkpoint/checkpoint-format.ts';
import { openCheckpoint } from '../checkpoint/checkpoint-format.ts';
import type { EncodedCheckpoint } from '../checkpoint/checkpoint-store.ts';
import { PartitionPublisher } from '../replica/publishing/partition-publisher.ts';
import type { Publisher, PublisherComponents } from '../replica/publishing/publisher.ts';
import { HostEntries } from '../replica/publishing/residual-entries.ts';
import { type EncodingThreads, inStream, withoutEntries } from '../replica/publishing/stream-codec.ts';
import type { ReplicaCoreComponents } from '../replica/replica-core.ts';
import { ReplicaCore } from '../replica/replica-core.ts';
import type {
  Adoption,
  ArrivedFrame,
  Drift,
  LearnerInfo,
  PublishedUpdate,
  ReplicaHost,
  ReplicaInfo,
  RoundConditions,
  SumCheck,
} from '../replica/replica-host.ts';
import { DecodedUpdates } from './decoded-updates.ts';
import { RegionWriter } from './region.ts';
import { isClipped, requireRoom } from './weight-range.ts';

/** Worker threads that select, encode and decode. They give the same bits as the sidecar's own thread. */
export interface CodingThreads extends EncodingThreads {
  /** Throws MESSAGE_INVALID. */
  readonly decode: (frame: Frame) => Promise<Delta>;
}

export type ClientState = Pick<CheckpointContent, 'optimizer' | 'progress'>;

/** The loop's part in starting a replica and in its checkpoints. */
export interface ReplicaClient {
  /** See `ReplicaHost.prepare`. */
  prepare?(): Promise<void>;
  /** Restores whatever the checkpoint holds besides the replica. */
  start(checkpoint: Checkpoint | null): Promise<LearnerInfo>;
  /** Returns the optimizer state. The loop then waits while a checkpoint is encoded in memory, so that the residual matches. */
  state?(): Promise<ClientState>;
}

export interface StreamedReplicaComponents
  extends Pick<ReplicaCoreComponents, 'createReplica'>,
    Pick<PublisherComponents, 'guard'> {
  readonly clock: Clock;
  readonly createSpool: CreateSpool;
  readonly threads: CodingThreads | null;
  /** Lets the network and the user's loop run. Long operations call it every few milliseconds. */
  readonly pause: () => Promise<void>;
  readonly client: ReplicaClient;
  /** Lets a simulation observe every frame that this peer publishes. */
  readonly onPublished?: (frame: Uint8Array) => void;
  /** Lets the peers of one process decode each frame only once. */
  readonly reader?: UpdateReader | undefined;
}

export interface StreamedReplicaInit extends Pick<ReplicaCoreComponents, 'start'> {
  /** See `PublisherComponents`. Defaults to false. */
  readonly measuresResidual?: boolean;
  readonly config: SwarmConfig;
  readonly origin: OriginKey;
  /** Seeds top-k sampling. */
  readonly random: Random;
}

/**
 * Hosts a replica of any size on the network thread, by running every operation in small slices. Syncs with the
 * loop do not wait for these operations, because they can use the shared sum in any state.
 */
export class StreamedReplica implements ReplicaHost, UpdateReader {
  readonly timesAbsorbing = true;
  readonly core: ReplicaCore;
  readonly decoded: DecodedUpdates;
  /** Held by everything that changes the shared sum or reads all of it. */
  readonly mutex = new Mutex();
  /** How many times the received updates have covered the model, including the empty ones. */
  receivedPasses = 0;
  /** While this is set, updates are empty, and carry only the step count. */
  isPrivate = false;
  /** Called with the frame of each update that is published or received. */
  onFrame: (frame: Uint8Array) => void = () => {};
  /** Called with the time of each piece of decoding and applying. */
  onCoded: (ms: number) => void = () => {};
  /** The number of operations over the whole model that hold the mutex or wait for it. */
  #longOperations = 0;
  readonly #components: StreamedReplicaComponents;
  readonly #init: StreamedReplicaInit;
  readonly #publisher: Publisher;

  constructor(components: StreamedReplicaComponents, init: StreamedReplicaInit) {
    const { config, origin, random, measuresResidual = false } = init;
    const { clock, threads, guard } = components;
    const read = (frame: ArrivedFrame) => {
      this.onFrame(frame.bytes);
      const update = this.decoded.take(frame.origin, frame.bytes, clock.nowMs());
      this.receivedPasses += 1 / update.frame.partitions;
      return update;
    };
    this.core = new ReplicaCore({ ...components, ...init, read }, origin);
    const { replica } = this.core;
    const entries = new HostEntries(replica, random, config.exchange);
    const parts = { config, replica, entries, guard, phase: 0, sinceMs: null, measuresResidual };
    this.#components = components;
    this.#init = init;
    const reader = components.reader ?? new FrameReader(config.layout, replica.unit);
    this.decoded = new DecodedUpdates(config.layout, reader, threads?.decode ?? null);
    const [encode, skip] = [inStream(parts, threads), withoutEntries(parts)];
    this.#publisher = new PartitionPublisher(parts, (part) => (this.isPrivate ? skip : encode)(part));
  }

  /** A snapshot, a checkpoint or a check of a large model may take many steps. */
  get isBusy(): boolean {
    return this.#longOperations > 0;
  }

  async prepare(): Promise<void> {
    await this.#components.client.prepare?.();
  }

  async start(file: ReadableBytes | null): Promise<ReplicaInfo> {
    const checkpoint = file && openCheckpoint(file, this.#init.config.layout.size);
    const info = await this.#components.client.start(checkpoint);
    if (checkpoint !== null) await this.#run(this.core.restore(checkpoint));
    return { ...info, vector: this.core.vector };
  }

  /** Decodes a frame for the inbox, and keeps the result for `absorb`. */
  read(origin: OriginKey, bytes: Uint8Array, nowMs: number): DecodedUpdate {
    return this.#timed(() => this.decoded.read(origin, bytes, nowMs));
  }

  absorb(arrived: readonly ArrivedFrame[]): Promise<readonly Drift[]> {
    return this.#run(this.#inTimedSlices(this.core.absorb(arrived)));
  }

  publish({ setting, ownSamples }: RoundConditions, partition: number): Promise<PublishedUpdate> {
    return this.mutex.run(async () => {
      const { layout } = this.#init.config;
      const nowMs = this.#components.clock.nowMs();
      const moment = { round: 0, partition, setting, mask: null, beganMs: nowMs, nowMs };
      const publication = await this.#publisher.publication(moment);
      const isLarge = isClipped(publication.delta);
      const { replica } = this.core;
      const { carries } = replica.sum;
      if (carries !== null && (isLarge || carries.size > 0))
        requireRoom(replica, layout, partitionRange(partition, setting.partitions, layout.size));
      const header = { samples: ownSamples, publishedAtMs: this.#components.clock.nowMs(), isTraceable: true };
      const frame = this.core.publish(publication, header);
      this.onFrame(frame.bytes);
      this.#components.onPublished?.(frame.bytes);
      return { frame, isClipped: isLarge, residualShare: publication.residualShare };
    });
  }

  /** Writes the snapshot to a spool. */
  snapshot(): Promise<EncodedSnapshot> {
    return this.#runLong(async () => {
      const writer = new RegionWriter(this.#components.createSpool());
      for (const piece of this.core.snapshot()) {
        writer.append(piece);
        await this.#components.pause();
      }
      const { content, digest } = writer.finish();
      return { bytes: content, hash: digest, vector: this.core.vector };
    });
  }

  adopt(adoption: Adoption): Promise<readonly Drift[]> {
    return this.#runLong(() => runInSlices(this.core.adopt(adoption), this.#components.pause));
  }

  async checkpoint(head: CheckpointHead): Promise<EncodedCheckpoint> {
    const { client } = this.#components;
    if (client.state === undefined) return this.#streamCheckpoint(head, { optimizer: [], progress: NO_PROGRESS });
    const pieces: Uint8Array[] = [];
    for await (const piece of this.#streamCheckpoint(head, await client.state())) pieces.push(piece);
    return joinPieces(pieces);
  }

  check(): Promise<SumCheck> {
    return this.#runLong(() => runInSlices(this.core.check(), this.#components.pause));
  }

  async *#streamCheckpoint(head: CheckpointHead, state: ClientState): AsyncGenerator<Uint8Array> {
    this.#longOperations++;
    const release = await this.mutex.acquire();
    try {
      for (const piece of this.core.checkpoint(head, state)) {
        yield piece;
        await this.#components.pause();
      }
    } finally {
      release();
      this.#longOperations--;
    }
  }

  #run<T>(task: SlicedTask<T>): Promise<T> {
    return this.mutex.run(() => runInSlices(task, this.#components.pause));
  }

  #runLong<T>(operation: () => Promise<T>): Promise<T> {
    this.#longOperations++;
    return this.mutex.run(operation).finally(() => this.#longOperations--);
  }

  *#inTimedSlices<T>(task: SlicedTask<T>): SlicedTask<T> {
    for (;;) {
      const { done, value } = this.#timed(() => task.next());
      if (done) return value;
      yield;
    }
  }

  #timed<T>(coding: () => T): T {
    const { clock } = this.#components;
    const startMs = clock.nowMs();
    const result = coding();
    this.onCoded(clock.nowMs() - startMs);
    return result;
  }
}
