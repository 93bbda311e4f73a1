import { createHash } from 'node:crypto';
import * as z from 'zod';
import { packTuple } from '../../protocols/flat-tuple.ts';
import { BlockSnapshotReader } from '../../protocols/snapshot/block-snapshot.ts';
import { MAX_SAMPLES_PEERS } from '../../protocols/snapshot/constants.ts';
import { countField, decodeTuple, peerNameField, vectorField } from '../../protocols/tuples.ts';
import type { SlicedTask } from '../../src/support/sliced-task.ts';
import { piecesOf, type ReadableBytes, sectionOf } from '../../src/support/spool.ts';
import { type Checkpoint, invalidCheckpoint, MAX_CHECKPOINT_HEAD_BYTES, MAX_FORMER } from './checkpoint.ts';

// The building blocks that the versions of the checkpoint format and the base files share.

export const MAGIC_BYTES = 8;
export const LENGTH_BYTES = 4;
export const HASH_BYTES = 32;

export const bytesField = z.instanceof(Uint8Array);
export const samplesField = z.array(z.tuple([peerNameField, countField])).max(MAX_SAMPLES_PEERS);
export const formerOriginsField = vectorField(MAX_FORMER);

/** Throws MESSAGE_INVALID if the file is too short for any format. */
export function magicOf(file: ReadableBytes): string {
  if (file.length < MAGIC_BYTES + LENGTH_BYTES + HASH_BYTES) throw invalidCheckpoint('length', 'the file is truncated');
  return Buffer.from(file.subarray(0, MAGIC_BYTES)).toString('latin1');
}

/** Yields the pieces, and then their SHA-256. */
export function* withHash(pieces: Iterable<Uint8Array>): Generator<Uint8Array> {
  const hash = createHash('sha256');
  for (const piece of pieces) {
    hash.update(piece);
    yield piece;
  }
  yield hash.digest();
}

/** Throws MESSAGE_INVALID if a file is corrupt. A leading hash follows the magic bytes, and covers the rest. */
export function* verifyHash(file: ReadableBytes, isLeading: boolean): SlicedTask {
  const hashAt = isLeading ? MAGIC_BYTES : file.length - HASH_BYTES;
  const covered = isLeading ? sectionOf(file, hashAt + HASH_BYTES, file.length) : sectionOf(file, 0, hashAt);
  const hash = createHash('sha256');
  for (const piece of piecesOf(covered)) {
    hash.update(piece);
    yield;
  }
  if (!hash.digest().equals(file.subarray(hashAt, hashAt + HASH_BYTES))) {
    throw invalidCheckpoint('checksum', 'does not match, so the file is corrupt');
  }
}

/** Encodes the magic bytes, and a head with its length. */
export function encodeHead(magic: string, fields: Parameters<typeof packTuple>[0]): Uint8Array {
  const packed = packTuple(fields);
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(packed.length);
  return Buffer.concat([Buffer.from(magic, 'latin1'), length, packed]);
}

/** Decodes the length-prefixed head after the magic bytes, and returns it with the rest of the file before its hash. */
export function splitHead<T>(file: ReadableBytes, schema: z.ZodType<T>): { fields: T; body: ReadableBytes } {
  const headAt = MAGIC_BYTES + LENGTH_BYTES;
  const hashAt = file.length - HASH_BYTES;
  const bodyAt = headAt + Buffer.from(file.subarray(MAGIC_BYTES, headAt)).readUInt32BE();
  if (bodyAt > Math.min(hashAt, headAt + MAX_CHECKPOINT_HEAD_BYTES)) throw invalidCheckpoint('head', 'is too long');
  const fields = decodeTuple('checkpoint', file.subarray(headAt, bodyAt), schema, MAX_CHECKPOINT_HEAD_BYTES);
  return { fields, body: sectionOf(file, bodyAt, hashAt) };
}

/** Splits a body into the residual, the optimizer state and a block snapshot. */
export function splitBody(
  body: ReadableBytes,
  parameters: number,
  optimizerSize: number,
): Pick<Checkpoint, 'residual' | 'optimizer' | 'openSum'> {
  const optimizerAt = Float32Array.BYTES_PER_ELEMENT * parameters;
  const snapshotAt = optimizerAt + Float32Array.BYTES_PER_ELEMENT * optimizerSize;
  if (snapshotAt > body.length) throw invalidCheckpoint('residual', 'is truncated');
  return {
    residual: sectionOf(body, 0, optimizerAt),
    optimizer: sectionOf(body, optimizerAt, snapshotAt),
    openSum: (context) => new BlockSnapshotReader(sectionOf(body, snapshotAt, body.length), context),
  };
}
