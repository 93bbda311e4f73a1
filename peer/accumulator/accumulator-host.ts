import pLimit from 'p-limit';
import type { EncodedSnapshot } from '../../protocols/snapshot/recent-snapshots.ts';
import { type DecodedUpdate, FrameReader, type UpdateReader } from '../../protocols/updates/update-reader.ts';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { inlinePool, type JobPool, widthOf } from '../../src/kernels/job-pool.ts';
import type { Delta, Range } from '../../src/sum/delta.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import type { LogEntry } from '../../src/sum/update-log.ts';
import { batchesOf } from '../../src/support/batches.ts';
import { runAtOnce, runInSlices, type SlicedTask, timed } from '../../src/support/sliced-task.ts';
import { type ByteStore, type CreateSpool, joinPieces, type ReadableBytes } from '../../src/support/spool.ts';
import type { Clock } from '../../src/system/clock.ts';
import { type CheckpointHead, NO_PROGRESS } from '../checkpoint/checkpoint.ts';
import { openCheckpoint } from '../checkpoint/checkpoint-format.ts';
import type { EncodedCheckpoint } from '../checkpoint/checkpoint-store.ts';
import type { AccumulatorClient, LearnerInfo } from './accumulator-client.ts';
import { DecodedUpdates, type LeasedUpdate } from './decoded-updates.ts';
import { DeltaMemory } from './delta-memory.ts';
import type { PoisoningDetector } from './guards/poisoning-detector.ts';
import { RegionWriter } from './region.ts';
import type { RowGrid } from './row-magnitudes.ts';
import {
  type ArrivedFrame,
  applyFrame,
  type Drift,
  type EncodedUpdate,
  frameOf,
  type PublishedFrame,
} from './update-frames.ts';
import { Accumulator, type AccumulatorInit } from './vectors/accumulator.ts';
import { AccumulatorSnapshots, type ClientState, type Merge, type SumCheck } from './vectors/accumulator-snapshots.ts';
import { type BaseContent, SplitBase } from './vectors/split-base.ts';
import { UpdateAdder } from './vectors/update-adder.ts';

/** An update covers at most this many parameters, so that none takes long to encode. */
export const PARTITION_PARAMETERS = 2 ** 20;

export interface AccumulatorInfo extends LearnerInfo {
  /** The version vector at startup. It is empty unless the accumulator was restored from a checkpoint. */
  readonly vector: readonly (readonly [OriginKey, number])[];
}

/** Instructions for replacing the shared sum with another peer's snapshot. */
export interface Adoption {
  readonly snapshot: ByteStore;
  /** The version vector that the sender announced for the snapshot. */
  readonly vector: readonly (readonly [OriginKey, number])[];
  /** Updates in this peer's log that the snapshot lacks, in the order in which to apply them. */
  readonly replay: readonly ArrivedFrame[];
  /** Null unless adopting the snapshot drops some of this peer's own updates. */
  readonly abandoned: {
    /** This peer's updates after this sequence number go back into the residual. */
    readonly above: number;
    readonly updates: readonly ArrivedFrame[];
    /** If set, it takes the place of `updates`. */
    readonly merge?: Merge;
    /** The origin to publish under from now on. */
    readonly next: OriginKey;
  } | null;
}

/** Observes an accumulator. A delta is valid only during the call, unless the listener retains its lease. */
export interface AccumulatorListener {
  /** Called with each update of this peer, after it has moved to the shared sum. */
  onPublished?(delta: Delta): void;
  /** Called with each update of another peer, after it has been added to the shared sum. */
  onReceived?(delta: Delta): void;
  /** Called with the frame of each update of either kind. */
  onFrame?(frame: Uint8Array): void;
  /** Called with the time that a part of decoding or applying has taken. */
  onCoded?(ms: number): void;
  /** Called when a snapshot has made the accumulator discard its residual. */
  onDiscarded?(): void;
  /** Called when the residual has received what this peer learned during a network split. */
  onMerged?(): void;
  /** Returns the matrices in a range. The pool then measures their rows in each update, as a `MeasuredDelta`. */
  gridsIn?(range: Range): readonly RowGrid[];
}

export interface AccumulatorHostComponents {
  readonly clock: Clock;
  readonly createSpool: CreateSpool;
  readonly pool: JobPool;
  /** Lets the network and the user's loop run. Long operations call it every few milliseconds. */
  readonly pause: () => Promise<void>;
  readonly client: AccumulatorClient;
  /** Lets a simulation substitute an instrumented accumulator. */
  readonly createAccumulator?: (start: Int32Array, init: AccumulatorInit) => Accumulator;
  /** Lets a simulation observe every frame that this peer publishes. */
  readonly onPublished?: (frame: Uint8Array) => void;
  /** Lets the peers of one process decode each frame only once. */
  readonly reader?: UpdateReader | undefined;
}

export interface AccumulatorHostInit {
  readonly config: SwarmConfig;
  readonly origin: OriginKey;
  /** The initial weights in fixed point. Not modified. If omitted, the shared sum holds only the change since the start. */
  readonly start?: Int32Array;
}

/**
 * Hosts the accumulator on the network thread, for every client and strategy. Its arithmetic runs on a pool, or in small
 * slices. A sync's upload and download do not wait for these operations, because they can use the shared sum in any state.
 */
export class AccumulatorHost implements UpdateReader {
  readonly accumulator: Accumulator;
  /** The number of updates that the pool can encode at once. */
  readonly width: number;
  /** Recycles the memory of a large model's deltas. Null if their readers keep them. */
  readonly memory: DeltaMemory | null;
  /** Decodes a frame on the pool, for the `read` that follows. Undefined for a small model. */
  readonly prepareFrame: ((bytes: Uint8Array) => Promise<void>) | undefined;
  /** Held by everything that changes the shared sum or reads all of it. */
  readonly mutex = pLimit(1);
  /** Null if peers trust each other. */
  detector: PoisoningDetector | null = null;
  /** The number of snapshots that have replaced the shared sum. */
  adoptions = 0;
  /** How many times the received updates have covered the model, including the empty ones. */
  receivedPasses = 0;
  /** The number of operations over the whole model that hold the mutex or wait for it. */
  #longOperations = 0;
  readonly #components: AccumulatorHostComponents;
  readonly #listeners = new Set<AccumulatorListener>();
  readonly #snapshots: AccumulatorSnapshots;
  readonly #decoded: DecodedUpdates;
  readonly #adder: UpdateAdder;

  constructor(components: AccumulatorHostComponents, { config, origin, start }: AccumulatorHostInit) {
    const { pool, reader, createAccumulator = (...args) => new Accumulator(...args) } = components;
    const { layout, exchange, seed: hashSeed } = config;
    const unit = fixedPointUnit(exchange.latticeBits);
    const values = new Int32Array(pool.allocate(Int32Array.BYTES_PER_ELEMENT * layout.size));
    if (start !== undefined) values.set(start);
    // The poisoning detector and a shared reader keep the deltas that they have seen.
    const recycles = layout.size > PARTITION_PARAMETERS && config.maxUpdateNorm === null && reader === undefined;
    const memory = recycles ? new DeltaMemory(pool) : null;
    const gridsIn = (range: Range) => [...this.#listeners].flatMap((listener) => listener.gridsIn?.(range) ?? []);
    this.accumulator = createAccumulator(values, { unit, origin, hashSeed, hasCarries: !start, pool });
    this.width = widthOf(pool);
    this.memory = memory;
    // Without threads, the frame is decoded within the call.
    this.prepareFrame = recycles ? (bytes) => this.#timed(() => this.#decoded.prepare(bytes)) : undefined;
    this.#components = components;
    this.#snapshots = new AccumulatorSnapshots(this.accumulator, { parameters: layout.size, hashSeed, start });
    this.#decoded = new DecodedUpdates({ reader: reader ?? new FrameReader(layout, unit), pool, memory }, layout, unit);
    this.#adder = new UpdateAdder({ pool, accumulator: this.accumulator, gridsIn }, hashSeed);
  }

  /** Whether a snapshot, a checkpoint or a check would hold up `publish`. With a large model, they take many steps. */
  get isBusy(): boolean {
    return this.#longOperations > 0;
  }

  addListener(listener: AccumulatorListener): void {
    this.#listeners.add(listener);
  }

  removeListener(listener: AccumulatorListener): void {
    this.#listeners.delete(listener);
  }

  async prepare(): Promise<void> {
    await this.#components.client.prepare?.();
  }

  /** Starts the client, and resumes from a checkpoint if there is one. Throws MESSAGE_INVALID if that is of another model. */
  async start(file: ReadableBytes | null): Promise<AccumulatorInfo> {
    const checkpoint = file && openCheckpoint(file, this.accumulator.size);
    const info = await this.#components.client.start(checkpoint);
    if (checkpoint !== null) {
      await this.#run(this.#snapshots.restore(checkpoint));
      this.detector?.rebase();
    }
    return { ...info, vector: [...this.accumulator.sum.vector.entries()] };
  }

  /** Moves updates from the residual to the shared sum, and returns their frames. The caller must hold the mutex. */
  async publish(updates: readonly EncodedUpdate[], isTraceable = true): Promise<PublishedFrame[]> {
    const { clock, pause, onPublished } = this.#components;
    const frames: PublishedFrame[] = [];
    const adding = this.#adder.add(updates, 'published', (update) => {
      const sequence = this.accumulator.publish(update.delta);
      const bytes = frameOf(this.accumulator, update, { sequence, publishedAtMs: clock.nowMs(), isTraceable });
      for (const listener of this.#listeners) {
        listener.onPublished?.(update.delta);
        listener.onFrame?.(bytes);
      }
      onPublished?.(bytes);
      frames.push({ sequence, bytes });
    });
    await runInSlices(adding, pause);
    return frames;
  }

  /** Decodes a frame for the inbox, and keeps the result for `absorb`. */
  read(origin: OriginKey, bytes: Uint8Array, nowMs: number): DecodedUpdate {
    return this.#timed(() => this.#decoded.read(origin, bytes, nowMs));
  }

  /** Adds received updates to the shared sum. Throws REPLICA_DRIFTED if one is out of order. */
  absorb(arrived: readonly ArrivedFrame[]): Promise<readonly Drift[]> {
    return this.#run(timed(this.#absorb(arrived), this.#components.clock, (ms) => this.#coded(ms)));
  }

  /** Writes the shared sum to a spool, for a peer that is too far behind to catch up from the update logs. */
  snapshot(): Promise<EncodedSnapshot> {
    return this.#runLong(async () => {
      const writer = new RegionWriter(this.#components.createSpool());
      for (const piece of this.#snapshots.encode()) {
        writer.append(piece);
        await this.#components.pause();
      }
      const { content, digest } = writer.finish();
      return { bytes: content, hash: digest, vector: [...this.accumulator.sum.vector.entries()] };
    });
  }

  /** Copies the shared sum to a spool, together with the logged updates. Throws STATE_UNUSABLE. */
  copyBase(logged: readonly LogEntry[]): Promise<SplitBase> {
    const { createSpool, pause } = this.#components;
    return this.#runLong(() => runInSlices(SplitBase.copy(this.accumulator, createSpool(), logged), pause));
  }

  /** Copies a saved base to a spool. Throws STATE_UNUSABLE. */
  restoreBase(content: BaseContent): Promise<SplitBase> {
    const { createSpool, pause } = this.#components;
    return runInSlices(SplitBase.restore(this.accumulator, createSpool(), content), pause);
  }

  /**
   * Takes up a merge that came with the checkpoint. Call it after catching up, which takes out of the residual what the
   * earlier process has published since. A peer that is alone cannot know how much that was, and gives the merge up.
   */
  resumeMerge(isAlone: boolean): void {
    if (!this.accumulator.holdsMerge) return;
    if (isAlone && this.adoptions === 0) this.accumulator.discardResidual();
    else this.#onMerged();
  }

  /** Replaces the shared sum with another peer's snapshot. Throws MESSAGE_INVALID, and then changes nothing. */
  adopt(adoption: Adoption): Promise<readonly Drift[]> {
    const { pool, pause } = this.#components;
    return this.#runLong(() => runInSlices(pool.exclusively(this.#adopt(adoption)), pause));
  }

  /** Serializes the state that a restarted process needs to resume. */
  async checkpoint(head: CheckpointHead): Promise<EncodedCheckpoint> {
    const { client } = this.#components;
    if (client.state === undefined) return this.#streamCheckpoint(head, { optimizer: [], progress: NO_PROGRESS });
    const pieces: Uint8Array[] = [];
    for await (const piece of this.#streamCheckpoint(head, await client.state())) pieces.push(piece);
    // Joining the pieces of a large model would double their memory.
    if (this.accumulator.size <= PARTITION_PARAMETERS) return joinPieces(pieces);
    return (async function* () {
      yield* pieces;
    })();
  }

  /** Checks the fingerprint of the shared sum in the background. */
  check(pool = this.#components.pool): Promise<SumCheck> {
    return this.#runLong(() => runInSlices(this.#snapshots.check(pool), this.#components.pause));
  }

  /** Like `check`, without pauses and with a copy of the shared sum. */
  sumState(): Promise<SumCheck & { readonly values: Int32Array }> {
    return this.mutex(() => ({
      ...runAtOnce(this.#snapshots.check(inlinePool)),
      values: this.accumulator.copySum().values,
    }));
  }

  *#absorb(arrived: readonly ArrivedFrame[]): SlicedTask<readonly Drift[]> {
    const drifts: Drift[] = [];
    for (const batch of batchesOf(arrived, this.width)) {
      if (batch[0] !== arrived[0]) yield;
      if (this.prepareFrame !== undefined) yield Promise.all(batch.map(({ bytes }) => this.#decoded.prepare(bytes)));
      const updates = batch.map((frame) => this.#take(frame));
      yield* this.#adder.add(updates, 'received', (update) => drifts.push(...this.#apply(update)));
    }
    return drifts;
  }

  *#adopt({ snapshot, vector, replay, abandoned }: Adoption): SlicedTask<readonly Drift[]> {
    const decode = ({ origin, bytes }: ArrivedFrame) =>
      this.#decoded.read(origin, bytes, this.#components.clock.nowMs()).delta;
    if (yield* this.#snapshots.adopt(snapshot, vector, abandoned?.merge, decode))
      for (const listener of this.#listeners) listener.onDiscarded?.();
    if (abandoned?.merge !== undefined) this.#onMerged();
    if (abandoned !== null)
      this.accumulator.abandonOrigin(abandoned.above, this.#deltasOf(abandoned.updates), abandoned.next);
    this.detector?.rebase();
    this.adoptions++;
    const drifts: Drift[] = [];
    for (const [index, frame] of replay.entries()) {
      if (index > 0) yield;
      drifts.push(...this.#apply(this.#take(frame)));
    }
    return drifts;
  }

  #onMerged(): void {
    this.accumulator.holdsMerge = true;
    for (const listener of this.#listeners) listener.onMerged?.();
  }

  #take({ origin, bytes }: ArrivedFrame): LeasedUpdate & { readonly origin: OriginKey } {
    for (const listener of this.#listeners) listener.onFrame?.(bytes);
    const update = this.#decoded.take(origin, bytes, this.#components.clock.nowMs());
    this.receivedPasses += 1 / update.frame.partitions;
    return { ...update, origin };
  }

  #apply(update: DecodedUpdate & { readonly origin: OriginKey }): Drift[] {
    const drift = applyFrame(this.accumulator, update.origin, update);
    this.detector?.applied(update.origin, update.delta);
    for (const listener of this.#listeners) listener.onReceived?.(update.delta);
    return drift === null ? [] : [drift];
  }

  /** Decodes the frames one at a time, because all of their deltas together could be larger than the model. */
  *#deltasOf(frames: readonly ArrivedFrame[]): Generator<Delta> {
    for (const frame of frames) yield this.#take(frame).delta;
  }

  async *#streamCheckpoint(head: CheckpointHead, state: ClientState): AsyncGenerator<Uint8Array> {
    this.#longOperations++;
    const release = await new Promise<() => void>((acquired) => this.mutex(() => new Promise<void>(acquired)));
    try {
      for (const piece of this.#snapshots.checkpoint(head, state)) {
        yield piece;
        await this.#components.pause();
      }
    } finally {
      release();
      this.#longOperations--;
    }
  }

  #run<T>(task: SlicedTask<T>): Promise<T> {
    return this.mutex(() => runInSlices(task, this.#components.pause));
  }

  #runLong<T>(operation: () => Promise<T>): Promise<T> {
    this.#longOperations++;
    return this.mutex(operation).finally(() => this.#longOperations--);
  }

  #timed<T>(coding: () => T): T {
    const { clock } = this.#components;
    const startMs = clock.nowMs();
    const result = coding();
    this.#coded(clock.nowMs() - startMs);
    return result;
  }

  #coded(ms: number): void {
    for (const listener of this.#listeners) listener.onCoded?.(ms);
  }
}
