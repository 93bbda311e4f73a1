import * as z from 'zod';
import { MAX_SAMPLES_PEERS, MAX_SNAPSHOT_ORIGINS } from '../../protocols/snapshot/constants.ts';
import { countField, listField, peerNameField, vectorField } from '../../protocols/tuples.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { SlicedTask } from '../../src/support/sliced-task.ts';
import { piecesOf, type ReadableBytes } from '../../src/support/spool.ts';
import type { BaseContent } from '../accumulator/vectors/split-base.ts';
import { invalidCheckpoint, MAX_CHECKPOINT_HEAD_BYTES } from '../checkpoint/checkpoint.ts';
import { encodeHead, magicOf, splitHead, verifyHash, withHash } from '../checkpoint/checkpoint-fields.ts';

/** The first eight bytes of a base file, which identify the format and its version. */
const MAGIC = 'MURMURB1';

/** The base of a network split, and the peers of the other side. */
export interface SavedBase extends BaseContent {
  readonly lost: readonly PeerName[];
}

const headSchema = z.tuple([
  listField(peerNameField, MAX_SAMPLES_PEERS),
  vectorField(MAX_SNAPSHOT_ORIGINS),
  // For each frame, the index of its origin in the vector, its sequence numbers, and its length.
  listField(z.tuple([countField, countField, countField, countField]), MAX_CHECKPOINT_HEAD_BYTES),
]);

/** Encodes the magic bytes, the head and its length, the shared sum in int32, the frames, and the SHA-256 of all that. */
export function encodeBase(base: SavedBase): Iterable<Uint8Array> {
  return withHash(piecesOfBase(base));
}

/** Verifies and opens a base file. Throws MESSAGE_INVALID. */
export function* openBase(file: ReadableBytes, parameters: number): SlicedTask<SavedBase> {
  if (magicOf(file) !== MAGIC) throw invalidCheckpoint('version', 'the file was written by a later release');
  yield* verifyHash(file, false);
  const { fields, body } = splitHead(file, headSchema);
  const [lost, vector, listed] = fields;
  let end = Int32Array.BYTES_PER_ELEMENT * parameters;
  const frames = listed.map(([index, from, to, length]) => {
    const [origin, sequence = 0] = vector[index] ?? [];
    if (origin === undefined || from >= to || to > sequence) throw invalidCheckpoint('frames', 'are not in the base');
    end += length;
    return { origin, from, to, at: end - length, end };
  });
  if (end !== body.length) throw invalidCheckpoint('length', 'does not match this model');
  return { lost, vector, frames, bytes: body };
}

function* piecesOfBase({ lost, vector, frames, bytes }: SavedBase): Generator<Uint8Array> {
  const indices = new Map(vector.map(([origin], index) => [origin, index]));
  const listed = frames.map(({ origin, from, to, at, end }) => [indices.get(origin)!, from, to, end - at]);
  yield encodeHead(MAGIC, [lost.slice(0, MAX_SAMPLES_PEERS), vector, listed]);
  yield* piecesOf(bytes);
}
