import {
  type Block,
  BlockSnapshotReader,
  encodeBlockSnapshot,
  type SnapshotContext,
} from '../../../protocols/snapshot/block-snapshot.ts';
import { invalidSnapshot } from '../../../protocols/snapshot/byte-planes.ts';
import type { Job, JobPool } from '../../../src/kernels/job-pool.ts';
import { chunksOf } from '../../../src/sum/delta.ts';
import {
  addFingerprints,
  type Fingerprint,
  formatFingerprint,
  LinearHash,
  zeroFingerprint,
} from '../../../src/sum/fingerprint.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';
import type { LogEntry } from '../../../src/sum/update-log.ts';
import { VersionVector } from '../../../src/sum/version-vector.ts';
import type { SlicedTask } from '../../../src/support/sliced-task.ts';
import type { ByteStore } from '../../../src/support/spool.ts';
import { type Checkpoint, type CheckpointHead, readFloats } from '../../checkpoint/checkpoint.ts';
import { type CheckpointContent, encodeCheckpoint } from '../../checkpoint/checkpoint-format.ts';
import type { Accumulator } from './accumulator.ts';
import { type Decode, negated, type SplitBase } from './split-base.ts';

/** The number of entries that are hashed in one slice. */
const HASHED_AT_ONCE = 2 ** 20;

export type ClientState = Pick<CheckpointContent, 'optimizer' | 'progress' | 'methods'>;

/** The version vector and the fingerprint of the shared sum. */
export interface SumCheck {
  readonly vector: readonly (readonly [OriginKey, number])[];
  readonly fingerprint: string;
  /** Whether the fingerprint matches the updates that were applied. */
  readonly fingerprintHolds: boolean;
}

/** How to keep what this peer's side of a network split has learned. See `SplitBase`. */
export interface Merge {
  readonly base: SplitBase;
  /** The fraction of the side's change that this peer publishes again. */
  readonly share: number;
  /** The updates that are applied again on top of the snapshot, and so must not be merged. */
  readonly replayed: readonly LogEntry[];
  /** This peer's former origins, whose updates after these sequence numbers are in the merge too. */
  readonly formerKept: SumCheck['vector'];
}

export const hashJob: Job<{ values: Int32Array; offset: number; hashSeed: number }, Fingerprint> = {
  name: 'hash',
  run: ({ values, offset, hashSeed }) => new LinearHash(hashSeed).ofDelta({ positions: null, offset, values }),
};

/** Reads and writes a whole accumulator in small pieces, so that no operation needs a second copy of the model. */
export class AccumulatorSnapshots {
  readonly #accumulator: Accumulator;
  readonly #context: SnapshotContext;

  constructor(accumulator: Accumulator, context: SnapshotContext) {
    this.#accumulator = accumulator;
    this.#context = context;
  }

  /** Encodes the shared sum. */
  encode(): Iterable<Uint8Array> {
    return encodeBlockSnapshot(this.#accumulator.sum.snapshot(), this.#context.start);
  }

  /**
   * Replaces the shared sum with a snapshot, and returns whether that has discarded the residual. Throws MESSAGE_INVALID
   * and changes nothing if the snapshot is corrupt or does not have the announced version vector.
   */
  *adopt(
    snapshot: ByteStore,
    vector: SumCheck['vector'],
    merge: Merge | undefined,
    decode: Decode,
  ): SlicedTask<boolean> {
    const reader = new BlockSnapshotReader(snapshot, this.#context);
    if (!new VersionVector(reader.origins.vector).equals(new VersionVector(vector))) {
      throw invalidSnapshot('vector', 'differs from the version vector announced before the transfer');
    }
    // The first pass only validates the blocks.
    for (const _ of reader.blocks()) yield;
    const { sum } = this.#accumulator;
    yield* merge?.base.rewind(new VersionVector(vector), decode) ?? [];
    for (const entry of merge?.replayed ?? []) {
      if (entry.to <= sum.vector.get(entry.origin)) sum.shift(negated(decode(entry)));
      yield;
    }
    // This comes first, because it may discard the residual.
    const isDiscarded = this.#accumulator.adopt({ ...reader.origins, values: sum.values });
    yield* this.#load(reader.blocks(), merge);
    for (const kept of merge?.formerKept ?? []) this.#accumulator.abandonFormer(...kept);
    return isDiscarded;
  }

  /** Encodes a checkpoint. It omits the lookahead, which remembers at most a few rounds. */
  checkpoint(head: CheckpointHead, client: ClientState): Iterable<Uint8Array> {
    const { residual, abandoned, returned } = this.#accumulator.state();
    const { holdsMerge } = this.#accumulator;
    return encodeCheckpoint(head, { ...client, residual, holdsMerge, abandoned, returned, snapshot: this.encode() });
  }

  /** Throws MESSAGE_INVALID if the checkpoint is corrupt or belongs to a different model. */
  *restore({ openSum, residual, abandoned, returned, holdsMerge = false }: Checkpoint): SlicedTask {
    const accumulator = this.#accumulator;
    const reader = openSum(this.#context);
    yield* this.#load(reader.blocks());
    yield* readFloats('residual', residual, [accumulator.residual]);
    const sum = { ...reader.origins, values: accumulator.sum.values };
    accumulator.restore({ sum, residual: accumulator.residual, abandoned, returned });
    accumulator.holdsMerge = holdsMerge;
  }

  /** Computes the fingerprint of the shared sum, and checks it against the applied updates. */
  *check(pool: JobPool): SlicedTask<SumCheck> {
    const { sum } = this.#accumulator;
    const { hashSeed } = this.#context;
    let fingerprint = zeroFingerprint;
    yield* pool.forEach(chunksOf({ low: 0, high: sum.values.length }, HASHED_AT_ONCE), hashJob, {
      prepare: ({ low, high }) => ({ values: sum.values.subarray(low, high), offset: low, hashSeed }),
      conclude: (part) => {
        fingerprint = addFingerprints(fingerprint, part);
      },
    });
    return {
      vector: [...sum.vector.entries()],
      fingerprint: formatFingerprint(fingerprint),
      fingerprintHolds: sum.isConsistent(fingerprint),
    };
  }

  *#load(blocks: Iterable<Block>, merge?: Merge): SlicedTask {
    for (const { offset, values } of blocks) {
      merge?.base.merge(offset, values, merge.share);
      this.#accumulator.sum.values.set(values, offset);
      yield;
    }
  }
}
