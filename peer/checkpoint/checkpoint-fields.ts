import * as z from 'zod';
import { BlockSnapshotReader } from '../../protocols/snapshot/block-snapshot.ts';
import { MAX_SAMPLES_PEERS } from '../../protocols/snapshot/constants.ts';
import { countField, decodeTuple, peerNameField, vectorField } from '../../protocols/tuples.ts';
import { type ReadableBytes, sectionOf } from '../../src/support/spool.ts';
import { type Checkpoint, invalidCheckpoint, MAX_CHECKPOINT_HEAD_BYTES, MAX_FORMER } from './checkpoint.ts';

// The building blocks that several versions of the checkpoint format share.

export const MAGIC_BYTES = 8;
export const LENGTH_BYTES = 4;
export const HASH_BYTES = 32;

export const bytesField = z.instanceof(Uint8Array);
export const samplesField = z.array(z.tuple([peerNameField, countField])).max(MAX_SAMPLES_PEERS);
export const formerOriginsField = vectorField(MAX_FORMER);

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
