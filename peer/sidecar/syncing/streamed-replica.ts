import type { EncodedSnapshot } from '../../../protocols/snapshot/recent-snapshots.ts';
import type { Frame } from '../../../protocols/updates/frame.ts';
import type { DecodedUpdate, UpdateReader } from '../../../protocols/updates/update-reader.ts';
import { type Delta, partitionRange } from '../../../src/sum/delta.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';
import type { Clock } from '../../../src/support/clock.ts';
import { Mutex } from '../../../src/support/mutex.ts';
import type { Random } from '../../../src/support/random.ts';
import type { SlicedTask } from '../../../src/support/sliced-task.ts';
import { runInSlices } from '../../../src/support/sliced-task.ts';
import type { CreateSpool, ReadableBytes } from '../../../src/support/spool.ts';
import type { SwarmConfig } from '../../../src/swarm-config.ts';
import type { CheckpointHead, SavedRun } from '../../checkpoint/checkpoint.ts';
import { NO_PROGRESS } from '../../checkpoint/checkpoint.ts';
import { openCheckpoint } from '../../checkpoint/checkpoint-format.ts';
import type { EncodedCheckpoint } from '../../checkpoint/checkpoint-store.ts';
import { PartitionPublisher } from '../../replica/publishing/partition-publisher.ts';
import type { Publisher } from '../../replica/publishing/publisher.ts';
import { HostEntries } from '../../replica/publishing/residual-entries.ts';
import { type EncodingThreads, inStream } from '../../replica/publishing/stream-codec.ts';
import { ReplicaCore } from '../../replica/replica-core.ts';
import type {
  Adoption,
  ArrivedFrame,
  Drift,
  PublishedUpdate,
  ReplicaHost,
  ReplicaInfo,
  RoundConditions,
  SumCheck,
} from '../../replica/replica-host.ts';
import { isClipped, requireRoom } from '../guards/weight-range.ts';
import { RegionWriter } from '../storage/region.ts';
import { DecodedUpdates } from './decoded-updates.ts';

/** Worker threads that select, encode and decode. They give the same bits as the sidecar's own thread. */
export interface CodingThreads extends EncodingThreads {
  /** Throws MESSAGE_INVALID. */
  readonly decode: (frame: Frame) => Promise<Delta>;
}

export interface StreamedReplicaComponents {
  readonly clock: Clock;
  readonly createSpool: CreateSpool;
  readonly threads: CodingThreads | null;
  /** Lets the network and the user's loop run. Long operations call it every few milliseconds. */
  readonly pause: () => Promise<void>;
  /** Restores the tensors that are stored next to a checkpoint. */
  readonly restoreTensors: (run: SavedRun) => Promise<void>;
}

export interface StreamedReplicaInit {
  readonly config: SwarmConfig;
  readonly origin: OriginKey;
  /** Seeds top-k sampling. */
  readonly random: Random;
  /** The name of the loop's framework, for the `ready` event. */
  readonly framework: string;
}

/**
 * Hosts a replica of any size on the network thread, by running every operation in small slices. Syncs with the user's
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
    const { config, origin, random } = init;
    const { clock, threads } = components;
    const read = (frame: ArrivedFrame) => {
      this.onFrame(frame.bytes);
      const update = this.decoded.take(frame.origin, frame.bytes, clock.nowMs());
      this.receivedPasses += 1 / update.frame.partitions;
      return update;
    };
    this.core = new ReplicaCore({ config, hasHistory: false, read }, origin);
    const { replica } = this.core;
    const entries = new HostEntries(replica, random, config.exchange);
    const parts = { config, replica, entries, phase: 0, sinceMs: null, measuresResidual: false };
    this.#components = components;
    this.#init = init;
    this.decoded = new DecodedUpdates(config.layout, replica.unit, threads?.decode ?? null);
    this.#publisher = new PartitionPublisher(parts, inStream(parts, threads));
  }

  /** A snapshot, a checkpoint or a check of a large model may take many steps. */
  get isBusy(): boolean {
    return this.#longOperations > 0;
  }

  async start(file: ReadableBytes | null): Promise<ReplicaInfo> {
    const { config, framework } = this.#init;
    if (file !== null) {
      const checkpoint = openCheckpoint(file, config.layout.size);
      await this.#components.restoreTensors(checkpoint.head.run);
      await this.#run(this.core.restore(checkpoint));
    }
    return { backend: framework, shardSamples: 0, testSamples: 0, dataDigest: null, vector: this.core.vector };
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
      if (isLarge || replica.sum.carries!.size > 0)
        requireRoom(replica, layout, partitionRange(partition, setting.partitions, layout.size));
      const header = { samples: ownSamples, publishedAtMs: this.#components.clock.nowMs(), isTraceable: true };
      const frame = this.core.publish(publication, header);
      this.onFrame(frame.bytes);
      return { frame, isClipped: isLarge };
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
    return this.#streamCheckpoint(head);
  }

  check(): Promise<SumCheck> {
    return this.#runLong(() => runInSlices(this.core.check(), this.#components.pause));
  }

  async *#streamCheckpoint(head: CheckpointHead): AsyncGenerator<Uint8Array> {
    this.#longOperations++;
    const release = await this.mutex.acquire();
    try {
      for (const piece of this.core.checkpoint(head, { optimizer: [], progress: NO_PROGRESS })) {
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
