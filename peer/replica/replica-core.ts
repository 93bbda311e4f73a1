import type { Block, SnapshotContext } from '../../protocols/snapshot/block-snapshot.ts';
import { BlockSnapshotReader, encodeBlockSnapshot } from '../../protocols/snapshot/block-snapshot.ts';
import { invalidSnapshot } from '../../protocols/snapshot/byte-planes.ts';
import type { DecodedUpdate } from '../../protocols/updates/update-reader.ts';
import type { JobPool } from '../../src/compute/job-pool.ts';
import { inlinePool } from '../../src/compute/job-pool.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { chunksOf } from '../../src/sum/delta.ts';
import { addFingerprints, formatFingerprint, zeroFingerprint } from '../../src/sum/fingerprint.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { VersionVector } from '../../src/sum/version-vector.ts';
import type { SlicedTask } from '../../src/support/sliced-task.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import type { Checkpoint, CheckpointHead } from '../checkpoint/checkpoint.ts';
import { readFloats } from '../checkpoint/checkpoint.ts';
import type { CheckpointContent } from '../checkpoint/checkpoint-format.ts';
import { encodeCheckpoint } from '../checkpoint/checkpoint-format.ts';
import type { PoisoningDetector } from './guards/poisoning-detector.ts';
import { hashJob } from './hash-job.ts';
import type { Publication } from './publishing/publisher.ts';
import type { ReplicaInit } from './replica.ts';
import { Replica } from './replica.ts';
import type { Adoption, ArrivedFrame, Drift, PublishedUpdate, SumCheck } from './replica-host.ts';
import type { PublicationHeader } from './update-frames.ts';
import { applyFrame, frameOf } from './update-frames.ts';

/** The number of entries that are hashed in one slice. */
const HASHED_AT_ONCE = 2 ** 20;

export interface ReplicaCoreComponents {
  /** Defaults to no threads. */
  readonly pool?: JobPool;
  readonly config: SwarmConfig;
  /** The initial weights in fixed point. Not modified. If omitted, the shared sum holds only the change since the start. */
  readonly start?: Int32Array;
  readonly read: (frame: ArrivedFrame) => DecodedUpdate;
  /** Lets a simulation substitute an instrumented replica. */
  readonly createReplica?: (start: Int32Array, init: ReplicaInit) => Replica;
  /** Called when a snapshot has made the replica discard its residual. */
  readonly onDiscarded?: () => void;
}

/**
 * Everything that happens to a replica, on whichever thread holds it: applying and publishing updates, snapshots and
 * checkpoints. Long operations are sliced, and none needs a second copy of the model. They must not overlap.
 */
export class ReplicaCore {
  readonly replica: Replica;
  /** Null if peers trust each other. */
  detector: PoisoningDetector | null = null;
  /** Called with each received update, after it has been added to the shared sum. */
  onReceived: (delta: Delta) => void = () => {};
  /** Called with each update that this peer publishes. */
  onPublished: (delta: Delta) => void = () => {};
  /** The number of snapshots that have replaced the shared sum. */
  adoptions = 0;
  readonly #components: ReplicaCoreComponents;
  readonly #context: SnapshotContext;

  constructor(components: ReplicaCoreComponents, origin: OriginKey) {
    const { config, start, pool = inlinePool, createReplica = (...args) => new Replica(...args) } = components;
    const { layout, exchange, seed: hashSeed } = config;
    const onApplied = (from: OriginKey, delta: Delta) => {
      this.detector?.applied(from, delta);
      this.onReceived(delta);
    };
    const init = { unit: fixedPointUnit(exchange.latticeBits), origin, hashSeed, hasCarries: !start, onApplied, pool };
    const values = new Int32Array(pool.allocate(Int32Array.BYTES_PER_ELEMENT * layout.size));
    if (start !== undefined) values.set(start);
    this.replica = createReplica(values, init);
    this.#components = components;
    this.#context = { parameters: layout.size, hashSeed, start };
  }

  get vector(): SumCheck['vector'] {
    return [...this.replica.sum.vector.entries()];
  }

  /** Adds received updates to the shared sum. See `applyFrame`. */
  *absorb(arrived: readonly ArrivedFrame[]): SlicedTask<readonly Drift[]> {
    const drifts: Drift[] = [];
    for (const [index, frame] of arrived.entries()) {
      if (index > 0) yield;
      const drift = applyFrame(this.replica, frame.origin, this.#components.read(frame));
      if (drift !== null) drifts.push(drift);
    }
    return drifts;
  }

  /** Moves an update from the residual to the shared sum, and encodes it as a frame for the other peers. */
  publish(
    publication: Publication,
    header: Omit<PublicationHeader, 'sequence'>,
  ): NonNullable<PublishedUpdate['frame']> {
    const sequence = this.replica.publish(publication.delta);
    this.onPublished(publication.delta);
    return { sequence, bytes: frameOf(this.replica, publication, { ...header, sequence }) };
  }

  /** Discards everything that has not been published. */
  discardResidual(): void {
    this.replica.discardResidual();
  }

  /** Encodes the shared sum piece by piece. */
  snapshot(): Iterable<Uint8Array> {
    return encodeBlockSnapshot(this.replica.sum.snapshot(), this.#context.start);
  }

  /** See `ReplicaHost.adopt`. The snapshot is decoded twice: first to validate it, and then into the shared sum. */
  *adopt({ snapshot, vector, replay, abandoned }: Adoption): SlicedTask<readonly Drift[]> {
    const { replica } = this;
    const reader = new BlockSnapshotReader(snapshot, this.#context);
    if (!new VersionVector(reader.origins.vector).equals(new VersionVector(vector))) {
      throw invalidSnapshot('vector', 'differs from the version vector announced before the transfer');
    }
    for (const _ of reader.blocks()) yield;
    yield* this.#load(reader.blocks());
    if (replica.adopt({ ...reader.origins, values: replica.sum.values })) {
      this.#components.onDiscarded?.();
    }
    if (abandoned !== null) replica.abandonOrigin(abandoned.above, this.#deltasOf(abandoned.updates), abandoned.next);
    this.detector?.rebase();
    this.adoptions++;
    return yield* this.absorb(replay);
  }

  /** Encodes a checkpoint piece by piece. It omits the lookahead, which remembers at most a few rounds. */
  checkpoint(head: CheckpointHead, learner: Pick<CheckpointContent, 'optimizer' | 'progress'>): Iterable<Uint8Array> {
    const { residual, abandoned, returned } = this.replica.state();
    return encodeCheckpoint(head, { ...learner, residual, abandoned, returned, snapshot: this.snapshot() });
  }

  /** Throws MESSAGE_INVALID if the checkpoint is corrupt or belongs to a different model. */
  *restore({ openSum, residual, abandoned, returned }: Checkpoint): SlicedTask {
    const { replica } = this;
    const reader = openSum(this.#context);
    yield* this.#load(reader.blocks());
    yield* readFloats('residual', residual, [replica.residual]);
    const sum = { ...reader.origins, values: replica.sum.values };
    replica.restore({ sum, residual: replica.residual, abandoned, returned });
    this.detector?.rebase();
  }

  /** Computes the fingerprint of the shared sum, and checks it against the applied updates. */
  *check(pool = this.#components.pool ?? inlinePool): SlicedTask<SumCheck> {
    const { sum } = this.replica;
    const { hashSeed } = this.#context;
    let fingerprint = zeroFingerprint;
    yield* pool.forEach(chunksOf({ low: 0, high: sum.values.length }, HASHED_AT_ONCE), hashJob, {
      prepare: ({ low, high }) => ({ values: sum.values.subarray(low, high), offset: low, hashSeed }),
      conclude: (part) => {
        fingerprint = addFingerprints(fingerprint, part);
      },
    });
    return {
      vector: this.vector,
      fingerprint: formatFingerprint(fingerprint),
      fingerprintHolds: sum.isConsistent(fingerprint),
    };
  }

  *#load(blocks: Iterable<Block>): SlicedTask {
    for (const { offset, values } of blocks) {
      this.replica.sum.values.set(values, offset);
      yield;
    }
  }

  /** Decodes the frames one at a time, because all of their deltas together could be larger than the model. */
  *#deltasOf(frames: readonly ArrivedFrame[]): Generator<Delta> {
    for (const frame of frames) yield this.#components.read(frame).delta;
  }
}
