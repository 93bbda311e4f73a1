import type { BlockSnapshotReader, SnapshotContext } from '../../protocols/snapshot/block-snapshot.ts';
import { maxSnapshotBytes } from '../../protocols/snapshot/constants.ts';
import type { DataLedger } from '../../protocols/status/data-ledger.ts';
import { type Description, MAX_DESCRIPTION_BYTES } from '../../protocols/tensors/messages.ts';
import { areFinite } from '../../src/sum/fixed-point.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import { invalidMessage, type MurmurError } from '../../src/support/errors.ts';
import type { SlicedTask } from '../../src/support/sliced-task.ts';
import { PIECE_BYTES, type ReadableBytes } from '../../src/support/spool.ts';
import type { SavedAbsences } from '../membership/site-absences.ts';

/** The most floats of optimizer state per parameter. It bounds the size of a checkpoint. */
export const MAX_STATE_PER_PARAMETER = 4;
/**
 * The most former origins in each of a checkpoint's two lists. A peer gains one with each restart, and with each network
 * partition that outlasts the update logs.
 */
export const MAX_FORMER = 4096;
/** Space for the description of the run, the sample counts (140 bytes per peer) and the former origins. */
export const MAX_CHECKPOINT_HEAD_BYTES = MAX_DESCRIPTION_BYTES + 2 ** 22;

/** Identifies the run that a checkpoint belongs to. */
export type SavedRun =
  /** `json` is the manifest itself, to compare field by field. Version 2 checkpoints lack it. */
  | {
      readonly kind: 'manifest';
      readonly digest: string;
      readonly json: string | null;
      /** The time that counts toward `limits.seconds`. Omitted before version 5. */
      readonly elapsedMs?: number;
    }
  /** The tensors of an own loop, and the digests of the regions that are stored next to the checkpoint. */
  | { readonly kind: 'loop'; readonly description: Description };

/** The part of a checkpoint that the network thread provides. */
export interface CheckpointHead {
  readonly run: SavedRun;
  /** See `LearnerInfo`. Omitted before version 5, and if the data has no digest. */
  readonly dataDigest?: string | undefined;
  readonly shard: number;
  readonly rounds: number;
  /** The number of samples that this peer has trained on, including those before any restart. */
  readonly samples: number;
  /** The last known sample counts of the other peers. */
  readonly samplesOfOthers: readonly (readonly [PeerName, number])[];
  /** Omitted before version 5. */
  readonly absences?: SavedAbsences | undefined;
  /** Omitted before version 6, and unless the peer trains on shared data. */
  readonly data?: DataLedger | undefined;
}

/** Where a learner stands. An own loop keeps track of that itself. */
export interface LearnerProgress {
  /** The number of completed rounds, which determines the next partition to publish. */
  readonly round: number;
  /** The number of samples drawn from this peer's shard. */
  readonly drawn: number;
  /** The time of the checkpoint in milliseconds since the epoch. The residual is at least this old. */
  readonly atMs: number;
}

export const NO_PROGRESS: LearnerProgress = { round: 0, drawn: 0, atMs: 0 };

/** The results of `MethodStates.save` for a run's strategy and for its learner. */
export interface SavedMethods<Bytes = Uint8Array> {
  readonly strategy: Bytes;
  readonly learner: Bytes;
}

export const NO_METHODS: SavedMethods = { strategy: new Uint8Array(), learner: new Uint8Array() };

/** An opened checkpoint of any version. The parts that grow with the model are read on demand. */
export interface Checkpoint {
  readonly head: CheckpointHead;
  readonly progress: LearnerProgress;
  /** See `AccumulatorState`. */
  readonly abandoned: readonly (readonly [OriginKey, number])[];
  readonly returned: readonly (readonly [OriginKey, number])[];
  /** See `Accumulator`. Omitted before version 6. */
  readonly holdsMerge?: boolean;
  /** Little-endian float32. The optimizer's buffers are concatenated. */
  readonly residual: ReadableBytes;
  readonly optimizer: ReadableBytes;
  readonly methods: SavedMethods<ReadableBytes>;
  /** Opens the snapshot of the shared sum. Throws MESSAGE_INVALID. */
  openSum(context: SnapshotContext): Pick<BlockSnapshotReader, 'origins' | 'blocks'>;
}

/** Returns the maximum size of a checkpoint for a model with this many parameters, without the state of methods. */
export function maxCheckpointBytes(parameters: number): number {
  return MAX_CHECKPOINT_HEAD_BYTES + maxSnapshotBytes(parameters) + 4 * (1 + MAX_STATE_PER_PARAMETER) * parameters;
}

/** Reads a section of a checkpoint into consecutive vectors. Throws MESSAGE_INVALID. */
export function* readFloats(field: string, section: ReadableBytes, vectors: readonly Float32Array[]): SlicedTask {
  const count = vectors.reduce((sum, { length }) => sum + length, 0);
  if (section.length !== 4 * count) throw invalidCheckpoint(field, `does not have the expected ${count} entries`);
  let at = 0;
  for (const vector of vectors) {
    for (let offset = 0; offset < vector.length; offset += PIECE_BYTES / 4) {
      const values = vector.subarray(offset, offset + PIECE_BYTES / 4);
      new Uint8Array(values.buffer, values.byteOffset).set(section.subarray(at, at + values.byteLength));
      if (!areFinite(values)) throw invalidCheckpoint(field, 'contains NaN or infinity');
      at += values.byteLength;
      yield;
    }
  }
}

export function invalidCheckpoint(field: string, problem: string): MurmurError {
  return invalidMessage('checkpoint', field, problem);
}
