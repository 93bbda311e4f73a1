import { createHash } from 'node:crypto';
import * as z from 'zod';
import { addFingerprints, LinearHash, sameFingerprint } from '../../src/sum/fingerprint.ts';
import type { SumSnapshot } from '../../src/sum/replicated-sum.ts';
import { decodeTuple } from '../tuples.ts';
import { checkedOrigins, lanesField, originsField, requireWeightRange } from './block-snapshot.ts';
import { decompress, invalidSnapshot } from './byte-planes.ts';
import { MAX_HEAD_BYTES, MAX_HEAD_TOKENS, maxSnapshotBytes } from './constants.ts';

// The reader of version 1 snapshots, which checkpoints of versions 2 and 3 contain.

/** Length of the leading checksum (truncated SHA-256). Fingerprints do not cover origins or sequence numbers. */
const CHECKSUM_BYTES = 8;
const HEAD_LENGTH_BYTES = 4;
const HEAD_AT = CHECKSUM_BYTES + HEAD_LENGTH_BYTES;

const headSchema = z.tuple([z.literal(1), z.number().int(), lanesField, originsField]);

/**
 * Decodes and validates a snapshot. The fingerprint check ensures that the values equal the initial weights plus the
 * listed updates, with an error probability of 2^-64. Throws MESSAGE_INVALID.
 *
 * `start` (the initial weights) and `hashSeed` are the same for all peers of a run.
 */
export function decodeVersion1Snapshot(
  bytes: Uint8Array,
  { start, hashSeed }: { start: Int32Array; hashSeed: number },
): SumSnapshot {
  const { head, body } = unwrap(bytes, start.length);
  const [, ...fields] = decodeTuple('snapshot', head, headSchema, MAX_HEAD_BYTES, MAX_HEAD_TOKENS);
  const listed = checkedOrigins(fields, start.length, start);

  const values = decompress(body, start);
  requireWeightRange(values);
  const hash = new LinearHash(hashSeed);
  const expected = listed.fingerprints.reduce((sum, [, part]) => addFingerprints(sum, part), hash.ofVector(start));
  if (!sameFingerprint(hash.ofVector(values), expected))
    throw invalidSnapshot('fingerprint', 'does not match the weights');
  return { values, ...listed };
}

/** Verifies a snapshot's length and checksum, and splits it into header and body. */
function unwrap(bytes: Uint8Array, parameters: number): { head: Uint8Array; body: Uint8Array } {
  if (bytes.length > maxSnapshotBytes(parameters)) {
    throw invalidSnapshot('length', 'exceeds the maximum snapshot size for this model');
  }
  if (bytes.length < HEAD_AT) throw invalidSnapshot('length', 'is too short for a snapshot');
  if (!checksum(bytes).every((byte, at) => byte === bytes[at]))
    throw invalidSnapshot('checksum', 'does not match the data');
  const bodyAt = HEAD_AT + new DataView(bytes.buffer, bytes.byteOffset).getUint32(CHECKSUM_BYTES);
  if (bodyAt > bytes.length) throw invalidSnapshot('head', 'is truncated');
  return { head: bytes.subarray(HEAD_AT, bodyAt), body: bytes.subarray(bodyAt) };
}

function checksum(bytes: Uint8Array): Uint8Array {
  return createHash('sha256').update(bytes.subarray(CHECKSUM_BYTES)).digest().subarray(0, CHECKSUM_BYTES);
}
