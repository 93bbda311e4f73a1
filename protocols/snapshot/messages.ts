import * as z from 'zod';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import { packTuple, packTuplePieces } from '../flat-tuple.ts';
import { countField, decodeTuple, hexField, listField, peerNameField, vectorField } from '../tuples.ts';
import {
  MAX_HEAD_BYTES,
  MAX_HEAD_TOKENS,
  MAX_REQUEST_BYTES,
  MAX_SAMPLES_PEERS,
  MAX_SNAPSHOT_ORIGINS,
} from './constants.ts';

/**
 * The header that a source sends before a snapshot. The snapshot repeats the version vector, and only that copy is
 * verified.
 */
export interface SnapshotHeader {
  /** Version vector of the updates in the snapshot. */
  readonly vector: readonly (readonly [OriginKey, number])[];
  /** The source's latest sample count for each peer. Schedules follow the total. */
  readonly samples: readonly (readonly [PeerName, number])[];
  readonly snapshotBytes: number;
  /** SHA-256 of the snapshot, in hexadecimal. */
  readonly snapshotHash: string;
}

/** A message from the receiver to the source. */
export type ReceiverMessage =
  /**
   * The first message. To resume a transfer, it gives the snapshot's hash. If the hash is null or has expired, the
   * source sends a new snapshot.
   */
  | { readonly kind: 'ask'; readonly snapshotHash: string | null }
  /** Accepts the snapshot and requests its bytes from `offset` on. */
  | { readonly kind: 'send'; readonly offset: number };

/** A message from the source to the receiver. */
export type SourceMessage =
  | { readonly kind: 'head'; readonly head: SnapshotHeader }
  /** The next `PIECE_BYTES` bytes of the snapshot. Only the last piece may be shorter. */
  | { readonly kind: 'piece'; readonly bytes: Uint8Array }
  /** The source is already serving the maximum number of transfers. */
  | { readonly kind: 'busy' };

const ASK = 0;
const SEND = 1;
const HEAD = 2;
const PIECE = 3;
const BUSY = 4;

const HASH_BYTES = 32;

const hashField = hexField(HASH_BYTES);
const receiverSchema = z.union([
  z.tuple([z.literal(ASK), hashField.nullable()]),
  z.tuple([z.literal(SEND), countField]),
]);
const sourceSchema = z.union([
  z.tuple([z.literal(PIECE), z.instanceof(Uint8Array)]),
  z.tuple([
    z.literal(HEAD),
    vectorField(MAX_SNAPSHOT_ORIGINS),
    listField(z.tuple([peerNameField, countField]), MAX_SAMPLES_PEERS),
    countField,
    hashField,
  ]),
  z.tuple([z.literal(BUSY)]),
]);

export function encodeReceiverMessage(message: ReceiverMessage): Uint8Array {
  if (message.kind === 'send') return packTuple([SEND, message.offset]);
  return packTuple([ASK, message.snapshotHash === null ? null : Buffer.from(message.snapshotHash, 'hex')]);
}

/** Throws MESSAGE_INVALID. */
export function decodeReceiverMessage(bytes: Uint8Array): ReceiverMessage {
  const fields = decodeTuple('snapshot request', bytes, receiverSchema, MAX_REQUEST_BYTES);
  if (fields[0] === SEND) return { kind: 'send', offset: fields[1] };
  return { kind: 'ask', snapshotHash: fields[1] };
}

/** Returns the message as buffers to be concatenated. Snapshot data is not copied, as many receivers may share it. */
export function encodeSourceMessage(message: SourceMessage): readonly Uint8Array[] {
  switch (message.kind) {
    case 'head': {
      const { vector, samples, snapshotBytes, snapshotHash } = message.head;
      return [packTuple([HEAD, vector, samples, snapshotBytes, Buffer.from(snapshotHash, 'hex')])];
    }
    case 'piece':
      return packTuplePieces([PIECE, message.bytes]);
    case 'busy':
      return [packTuple([BUSY])];
  }
}

/** Throws MESSAGE_INVALID. A piece in the result is a view of `bytes`. */
export function decodeSourceMessage(bytes: Uint8Array): SourceMessage {
  const fields = decodeTuple('snapshot transfer', bytes, sourceSchema, MAX_HEAD_BYTES, MAX_HEAD_TOKENS);
  switch (fields[0]) {
    case HEAD: {
      const [, vector, samples, snapshotBytes, snapshotHash] = fields;
      return { kind: 'head', head: { vector, samples, snapshotBytes, snapshotHash } };
    }
    case PIECE:
      return { kind: 'piece', bytes: fields[1] };
    case BUSY:
      return { kind: 'busy' };
  }
}
