import type { EncodedSnapshot } from '../../protocols/snapshot/recent-snapshots.ts';
import type { DecodedUpdate, UpdateReader } from '../../protocols/updates/update-reader.ts';
import { FrameReader } from '../../protocols/updates/update-reader.ts';
import type { JobPool } from '../../src/compute/job-pool.ts';
import { widthOf } from '../../src/compute/job-pool.ts';
import { partitionRange } from '../../src/sum/delta.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { batchesOf } from '../../src/support/batches.ts';
import type { Clock } from '../../src/support/clock.ts';
import { Mutex } from '../../src/support/mutex.ts';
import type { Random } from '../../src/support/random.ts';
import type { SlicedTask } from '../../src/support/sliced-task.ts';
import { runInSlices, timed } from '../../src/support/sliced-task.ts';
import type { CreateSpool, ReadableBytes } from '../../src/support/spool.ts';
import { joinPieces } from '../../src/support/spool.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import type { Checkpoint, CheckpointHead } from '../checkpoint/checkpoint.ts';
import { NO_PROGRESS } from '../checkpoint/checkpoint.ts';
import type { CheckpointContent } from '../checkpoint/checkpoint-format.ts';
import { openCheckpoint } from '../checkpoint/checkpoint-format.ts';
import type { EncodedCheckpoint } from '../checkpoint/checkpoint-store.ts';
import type { LeasedUpdate } from '../replica/decoded-updates.ts';
import { DecodedUpdates } from '../replica/decoded-updates.ts';
import { DeltaMemory } from '../replica/delta-memory.ts';
import { PartitionPublisher } from '../replica/publishing/partition-publisher.ts';
import type { ExchangeSetting, Publication, Publisher, PublisherComponents } from '../replica/publishing/publisher.ts';
import { inStream, withoutEntries } from '../replica/publishing/stream-codec.ts';
import { RegionWriter } from '../replica/region.ts';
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
  SumCheck,
  UpdatePart,
} from '../replica/replica-host.ts';
import { ResidualSelector } from '../replica/residual-selector.ts';
import { UpdateAdder } from '../replica/update-adder.ts';
import { applyFrame } from '../replica/update-frames.ts';
import { isClipped, requireRoom } from '../replica/weight-range.ts';
import { PARTITION_PARAMETERS } from './stream-settings.ts';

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
  readonly pool: JobPool;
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
 * Hosts a replica of any size. Its arithmetic runs on a pool, or in small slices on the network thread. Syncs with the
 * loop do not wait for these operations, because they can use the shared sum in any state.
 */
export class StreamedReplica implements ReplicaHost, UpdateReader {
  readonly timesAbsorbing = true;
  readonly core: ReplicaCore;
  readonly adder: UpdateAdder;
  readonly width: number;
  /** Decodes a frame on the pool, for the `read` that follows. A small model has no use for it. */
  readonly prepareFrame: ((bytes: Uint8Array) => Promise<void>) | undefined;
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
  readonly #decoded: DecodedUpdates;

  constructor(components: StreamedReplicaComponents, init: StreamedReplicaInit) {
    const { config, origin, random, measuresResidual = false } = init;
    const { pool, guard } = components;
    const read = (frame: ArrivedFrame) => this.#take(frame);
    this.core = new ReplicaCore({ ...components, ...init, read }, origin);
    const { replica } = this.core;
    const selector = new ResidualSelector(replica, random, config.exchange);
    const parts = { config, replica, selector, guard, phase: 0, sinceMs: null, measuresResidual };
    this.#components = components;
    this.#init = init;
    const reader = components.reader ?? new FrameReader(config.layout, replica.unit);
    // The poisoning detector and a shared reader keep the deltas that they have seen.
    const recycles =
      config.layout.size > PARTITION_PARAMETERS && config.maxUpdateNorm === null && components.reader === undefined;
    const memory = recycles ? new DeltaMemory(pool) : null;
    this.#decoded = new DecodedUpdates({ reader, pool, memory }, config.layout, replica.unit);
    this.prepareFrame = recycles ? (bytes) => this.#prepareFrame(bytes) : undefined;
    this.adder = new UpdateAdder(pool, replica, config.seed);
    this.width = widthOf(pool);
    const [encode, skip] = [inStream(parts, pool, memory), withoutEntries(parts)];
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
    return this.#timed(() => this.#decoded.read(origin, bytes, nowMs));
  }

  absorb(arrived: readonly ArrivedFrame[]): Promise<readonly Drift[]> {
    return this.#run(timed(this.#absorb(arrived), this.#components.clock, this.onCoded));
  }

  publish(setting: ExchangeSetting, parts: readonly UpdatePart[]): Promise<PublishedUpdate[]> {
    const { clock, pause, onPublished } = this.#components;
    return this.mutex.run(async () => {
      const encoded = await Promise.all(parts.map((part) => this.#encode(setting, part)));
      const updates: PublishedUpdate[] = [];
      const adding = this.adder.add(encoded, 'published', ({ ownSamples, isClipped, ...publication }) => {
        const frame = this.core.publish(publication, {
          samples: ownSamples,
          publishedAtMs: clock.nowMs(),
          isTraceable: true,
        });
        this.onFrame(frame.bytes);
        onPublished?.(frame.bytes);
        updates.push({ frame, isClipped, residualShare: publication.residualShare });
      });
      await runInSlices(adding, pause);
      return updates;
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
    const { pool, pause } = this.#components;
    return this.#runLong(() => runInSlices(pool.exclusively(this.core.adopt(adoption)), pause));
  }

  async checkpoint(head: CheckpointHead): Promise<EncodedCheckpoint> {
    const { client } = this.#components;
    if (client.state === undefined) return this.#streamCheckpoint(head, { optimizer: [], progress: NO_PROGRESS });
    const pieces: Uint8Array[] = [];
    for await (const piece of this.#streamCheckpoint(head, await client.state())) pieces.push(piece);
    // Joining the pieces of a large model would double their memory.
    if (this.#init.config.layout.size <= PARTITION_PARAMETERS) return joinPieces(pieces);
    return (async function* () {
      yield* pieces;
    })();
  }

  check(pool?: JobPool): Promise<SumCheck> {
    return this.#runLong(() => runInSlices(this.core.check(pool), this.#components.pause));
  }

  async #encode(
    setting: ExchangeSetting,
    { partition, ownSamples }: UpdatePart,
  ): Promise<Publication & UpdatePart & { isClipped: boolean }> {
    const { layout } = this.#init.config;
    const { replica } = this.core;
    const nowMs = this.#components.clock.nowMs();
    const publication = await this.#publisher.publication({
      round: 0,
      partition,
      setting,
      mask: null,
      beganMs: nowMs,
      nowMs,
    });
    const isLarge = isClipped(publication.delta);
    const { carries } = replica.sum;
    if (carries !== null && (isLarge || carries.size > 0))
      requireRoom(replica, layout, partitionRange(partition, setting.partitions, layout.size));
    return { ...publication, ownSamples, isClipped: isLarge };
  }

  *#absorb(arrived: readonly ArrivedFrame[]): SlicedTask<readonly Drift[]> {
    const drifts: Drift[] = [];
    for (const batch of batchesOf(arrived, this.width)) {
      if (batch[0] !== arrived[0]) yield;
      if (this.prepareFrame !== undefined) yield Promise.all(batch.map(({ bytes }) => this.#decoded.prepare(bytes)));
      const updates = batch.map((frame) => ({ ...this.#take(frame), origin: frame.origin }));
      yield* this.adder.add(updates, 'received', (update) => {
        const drift = applyFrame(this.core.replica, update.origin, update);
        if (drift !== null) drifts.push(drift);
      });
    }
    return drifts;
  }

  /** Without threads, the frame is decoded within the call. */
  #prepareFrame(bytes: Uint8Array): Promise<void> {
    return this.#timed(() => this.#decoded.prepare(bytes));
  }

  #take({ origin, bytes }: ArrivedFrame): LeasedUpdate {
    this.onFrame(bytes);
    const update = this.#decoded.take(origin, bytes, this.#components.clock.nowMs());
    this.receivedPasses += 1 / update.frame.partitions;
    return update;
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

  #timed<T>(coding: () => T): T {
    const { clock } = this.#components;
    const startMs = clock.nowMs();
    const result = coding();
    this.onCoded(clock.nowMs() - startMs);
    return result;
  }
}
