import { createHash } from 'node:crypto';
import * as z from 'zod';
import { packTuple } from '../../protocols/flat-tuple.ts';
import { encodeBlockSnapshot } from '../../protocols/snapshot/block-snapshot.ts';
import { MAX_SAMPLES_PEERS } from '../../protocols/snapshot/constants.ts';
import {
  type Description,
  decodeDescription,
  encodeDescription,
  MAX_DESCRIPTION_BYTES,
} from '../../protocols/tensors/messages.ts';
import { countField, decodeTuple, peerNameField, vectorField } from '../../protocols/tuples.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { concatenate } from '../../src/sum/tensor-layout.ts';
import type { LargeFile } from '../../src/support/disk.ts';
import { PIECE_BYTES, piecesOf, type ReadableBytes } from '../../src/support/spool.ts';
import type { ReplicaState } from '../replica/replica.ts';
import { invalidCheckpoint, MAX_FORMER } from '../replica/runner-state.ts';
import { bytesOf } from './region.ts';

/** The first eight bytes of a sidecar's checkpoint, which identify the format and its version. */
const MAGIC = Buffer.from('MURMURL1', 'latin1');
const LENGTH_BYTES = 4;
const HASH_BYTES = 32;
const FLOAT_BYTES = 4;
const MAX_HEAD_BYTES = MAX_DESCRIPTION_BYTES + 2 ** 22;

const headSchema = z.tuple([
  z.instanceof(Uint8Array),
  countField,
  countField,
  z.array(z.tuple([peerNameField, countField])).max(MAX_SAMPLES_PEERS),
  vectorField(MAX_FORMER),
  vectorField(MAX_FORMER),
]);

/** The part of a checkpoint that does not grow with the number of parameters. */
export interface CheckpointHead extends Pick<ReplicaState, 'abandoned' | 'returned'> {
  /** The tensors, the shard, and the digests of the regions that are stored next to the checkpoint. */
  readonly description: Description;
  readonly rounds: number;
  readonly step: number;
  readonly stepsOfOthers: readonly (readonly [PeerName, number])[];
}

export interface OpenedCheckpoint {
  readonly head: CheckpointHead;
  /** The residual as little-endian float32. */
  readonly residual: ReadableBytes;
  /** The shared sum, for a `BlockSnapshotReader`. */
  readonly snapshot: ReadableBytes;
}

/**
 * Encodes a checkpoint piece by piece: the magic bytes, the head and its length, the residual, a block snapshot of the
 * shared sum, and the SHA-256 of all that. The residual may change between two pieces, but the shared sum must not.
 */
export function* encodeCheckpoint(
  head: CheckpointHead,
  state: Pick<ReplicaState, 'sum' | 'residual'>,
): Generator<Uint8Array> {
  const hash = createHash('sha256');
  for (const piece of piecesOfCheckpoint(head, state)) {
    hash.update(piece);
    yield piece;
  }
  yield hash.digest();
}

function* piecesOfCheckpoint(head: CheckpointHead, { sum, residual }: Pick<ReplicaState, 'sum' | 'residual'>) {
  const packed = packTuple([
    encodeDescription(head.description),
    head.rounds,
    head.step,
    head.stepsOfOthers.slice(0, MAX_SAMPLES_PEERS),
    head.abandoned.slice(-MAX_FORMER),
    head.returned.slice(-MAX_FORMER),
  ]);
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(packed.length);
  yield Buffer.concat([MAGIC, length, packed]);
  const floats = PIECE_BYTES / FLOAT_BYTES;
  // Copy each piece, because the loop may change the residual while the piece is being written.
  for (let at = 0; at < residual.length; at += floats) yield bytesOf(residual.slice(at, at + floats));
  yield* encodeBlockSnapshot(sum);
}

/** Verifies a checkpoint and splits it into its parts. Throws MESSAGE_INVALID. */
export async function openCheckpoint(file: LargeFile, pause: () => Promise<void>): Promise<OpenedCheckpoint> {
  const headAt = MAGIC.length + LENGTH_BYTES;
  const hashAt = file.size - HASH_BYTES;
  if (hashAt < headAt) throw invalidCheckpoint('length', 'the file is truncated');
  if (!MAGIC.equals(file.read(0, MAGIC.length))) {
    throw invalidCheckpoint('version', 'the file was written by the built-in trainer or by a later release');
  }
  const hash = createHash('sha256');
  for (const piece of piecesOf(sectionOf(file, 0, hashAt))) {
    hash.update(piece);
    await pause();
  }
  if (!hash.digest().equals(file.read(hashAt, HASH_BYTES))) {
    throw invalidCheckpoint('checksum', 'does not match, so the file is corrupt');
  }
  const residualAt = headAt + Buffer.from(file.read(MAGIC.length, LENGTH_BYTES)).readUInt32BE();
  if (residualAt > Math.min(hashAt, headAt + MAX_HEAD_BYTES)) throw invalidCheckpoint('head', 'is too long');
  const fields = decodeTuple('checkpoint', file.read(headAt, residualAt - headAt), headSchema, MAX_HEAD_BYTES);
  const [described, rounds, step, stepsOfOthers, abandoned, returned] = fields;
  const description = decodeDescription(described);
  const snapshotAt = residualAt + FLOAT_BYTES * concatenate(description.regions.start.tensors).size;
  if (snapshotAt > hashAt) throw invalidCheckpoint('residual', 'is truncated');
  return {
    head: { description, rounds, step, stepsOfOthers, abandoned, returned },
    residual: sectionOf(file, residualAt, snapshotAt),
    snapshot: sectionOf(file, snapshotAt, hashAt),
  };
}

/** Returns the bytes of a file in `[start, end)`. */
export function sectionOf(file: LargeFile, start: number, end: number): ReadableBytes {
  const length = end - start;
  return { length, subarray: (from, to) => file.read(start + from, Math.max(0, Math.min(to, length) - from)) };
}
