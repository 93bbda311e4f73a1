import { BlockSnapshotReader, encodeBlockSnapshot } from '../../protocols/snapshot/block-snapshot.ts';
import { invalidSnapshot } from '../../protocols/snapshot/byte-planes.ts';
import type { EncodedSnapshot } from '../../protocols/snapshot/recent-snapshots.ts';
import { type DecodedUpdate, FrameReader, type UpdateReader } from '../../protocols/updates/update-reader.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { addFingerprints, formatFingerprint, LinearHash, zeroFingerprint } from '../../src/sum/fingerprint.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { VersionVector } from '../../src/sum/version-vector.ts';
import type { Clock } from '../../src/support/clock.ts';
import type { CreateSpool, ReadableBytes } from '../../src/support/spool.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import type { Adoption, ArrivedFrame, Drift, SumState } from '../replica/hosts/replica-host.ts';
import { applyFrames } from '../replica/publishing/update-frames.ts';
import { Replica } from '../replica/replica.ts';
import { StepHistory } from '../replica/step-history.ts';
import { RegionWriter } from './region.ts';

/** Number of entries that are hashed between two pauses. */
const HASHED_AT_ONCE = 2 ** 20;
/** Number of decoded updates that are kept between their validation in the inbox and their application. */
const KEPT_UPDATES = 4;
/** A step history takes 4 bytes per parameter and lengthens each sync, so larger models do without one. */
const MAX_HISTORY_PARAMETERS = 2 ** 23;

export interface StreamedReplicaComponents {
  readonly clock: Clock;
  readonly createSpool: CreateSpool;
  /** Lets the network and the user's loop run. Long operations call it every few milliseconds. */
  readonly pause: () => Promise<void>;
}

/**
 * A replica of any size that lives on the network thread. Every operation works in small steps, and none needs a second
 * copy of the model in memory. The shared sum holds the change since the initial weights.
 */
export class StreamedReplica implements UpdateReader {
  readonly replica: Replica;
  /** Null if the model is too large for one. */
  readonly history: StepHistory | null;
  readonly #components: StreamedReplicaComponents;
  readonly #hashSeed: number;
  readonly #reader: FrameReader;
  readonly #decoded = new Map<Uint8Array, DecodedUpdate>();
  #lastTask: Promise<unknown> = Promise.resolve();

  constructor(components: StreamedReplicaComponents, { layout, exchange, seed }: SwarmConfig, origin: OriginKey) {
    const unit = fixedPointUnit(exchange.latticeBits);
    const onApplied = (_: OriginKey, delta: Delta) => this.history?.received(delta);
    this.replica = new Replica(new Int32Array(layout.size), { unit, origin, hashSeed: seed, onApplied });
    this.history = layout.size <= MAX_HISTORY_PARAMETERS ? new StepHistory(this.replica) : null;
    this.#components = components;
    this.#hashSeed = seed;
    this.#reader = new FrameReader(layout, unit);
  }

  /**
   * Runs `task` once all earlier tasks have ended. Everything that changes the shared sum, or reads all of it, must run
   * inside such a task. Syncs with the user's loop do not, because they can use the sum in any state.
   */
  exclusively<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#lastTask.then(task);
    this.#lastTask = result.catch(() => {});
    return result;
  }

  /** Decodes a frame for the inbox, and keeps the result for `absorb`. */
  read(origin: OriginKey, bytes: Uint8Array, nowMs: number): DecodedUpdate {
    const update = this.#reader.read(origin, bytes, nowMs);
    this.#decoded.set(update.entry.bytes, update);
    if (this.#decoded.size > KEPT_UPDATES) this.#decoded.delete(this.#decoded.keys().next().value!);
    return update;
  }

  /** Adds updates to the shared sum. */
  async absorb(arrived: readonly ArrivedFrame[]): Promise<readonly Drift[]> {
    const drifts: Drift[] = [];
    for (const [index, frame] of arrived.entries()) {
      if (index > 0) await this.#components.pause();
      drifts.push(...applyFrames(this.replica, [frame], (each) => this.#decode(each)));
    }
    return drifts;
  }

  /** Writes a snapshot to a spool. This method starts its own exclusive task. */
  snapshot(): Promise<EncodedSnapshot> {
    return this.exclusively(async () => {
      const snapshot = this.replica.sum.snapshot();
      const writer = new RegionWriter(this.#components.createSpool());
      for (const piece of encodeBlockSnapshot(snapshot)) {
        writer.append(piece);
        await this.#components.pause();
      }
      const { content, digest } = writer.finish();
      return { bytes: content, hash: digest, vector: snapshot.vector };
    });
  }

  /** See `ReplicaHost.adopt`. The snapshot is decoded twice: first to validate it, and then into the shared sum. */
  async adopt({ snapshot, vector, replay, abandoned }: Adoption): Promise<readonly Drift[]> {
    const { replica } = this;
    const reader = this.snapshotReader(snapshot);
    if (!new VersionVector(reader.origins.vector).equals(new VersionVector(vector))) {
      throw invalidSnapshot('vector', 'differs from the version vector announced before the transfer');
    }
    for (const _ of reader.blocks()) await this.#components.pause();
    await this.loadValues(reader);
    replica.adopt({ ...reader.origins, values: replica.sum.values });
    if (abandoned !== null) {
      replica.abandonOrigin(abandoned.above, this.#deltasOf(abandoned.updates), abandoned.next);
    }
    return this.absorb(replay);
  }

  /** Opens a snapshot of this model. Throws MESSAGE_INVALID. */
  snapshotReader(bytes: ReadableBytes): BlockSnapshotReader {
    return new BlockSnapshotReader(bytes, { parameters: this.replica.size, hashSeed: this.#hashSeed });
  }

  /** Overwrites the values of the shared sum. The caller must then pass the snapshot's origins to the replica. */
  async loadValues(reader: BlockSnapshotReader): Promise<void> {
    for (const { offset, values } of reader.blocks()) {
      this.replica.sum.values.set(values, offset);
      await this.#components.pause();
    }
  }

  /** Computes the fingerprint of the shared sum, and checks it against the applied updates. */
  async sumState(): Promise<Omit<SumState, 'values'>> {
    const { sum } = this.replica;
    const hash = new LinearHash(this.#hashSeed);
    let fingerprint = zeroFingerprint;
    for (let offset = 0; offset < sum.values.length; offset += HASHED_AT_ONCE) {
      const values = sum.values.subarray(offset, offset + HASHED_AT_ONCE);
      fingerprint = addFingerprints(fingerprint, hash.ofDelta({ positions: null, offset, values }));
      await this.#components.pause();
    }
    return {
      vector: [...sum.vector.entries()],
      fingerprint: formatFingerprint(fingerprint),
      fingerprintHolds: sum.isConsistent(fingerprint),
    };
  }

  /** Decodes the frames one at a time, because all of their deltas together could be larger than the model. */
  *#deltasOf(frames: readonly ArrivedFrame[]): Generator<Delta> {
    for (const frame of frames) yield this.#decode(frame).delta;
  }

  #decode({ origin, bytes }: ArrivedFrame): DecodedUpdate {
    const kept = this.#decoded.get(bytes);
    this.#decoded.delete(bytes);
    return kept ?? this.#reader.read(origin, bytes, this.#components.clock.nowMs());
  }
}
