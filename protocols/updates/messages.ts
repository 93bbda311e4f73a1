import * as z from 'zod';
import type { OriginKey } from '../../src/sum/origin.ts';
import { bigEndian, packTuple, packTuplePieces } from '../flat-tuple.ts';
import { countField, decodeTuple, listField, originField, peerNameField } from '../tuples.ts';
import {
  MAX_BATCH_UPDATES,
  MAX_FEED_ORIGINS,
  MAX_NAMES_ANNOUNCED,
  MAX_NAMES_REQUESTED,
  MAX_ORIGIN_NUMBERS,
  MAX_SCOPE_PEERS,
  MAX_WINDOW_BYTES,
} from './constants.ts';
import { RING_SIZE, type Scope } from './scope.ts';
import { decodeShortVector, encodeShortVector, type ShortVector } from './short-vector.ts';

/** A message from the receiver to the source. */
export type ReceiverMessage =
  /** The first message: whose updates to send, where to start, and how many bytes may be in flight. */
  | {
      readonly kind: 'subscribe';
      readonly scope: Scope;
      /** The receiver's version vector within the scope. The source refers to these origins by their index in it. */
      readonly vector: ShortVector;
      readonly windowBytes: number;
      /** The 32-bit salt for the aliases in `vector`. It differs for each subscription. */
      readonly salt: number;
    }
  /** Acknowledges this many more updates, which frees their bytes in the flow-control window. */
  | { readonly kind: 'taken'; readonly updates: number }
  /**
   * Confirms that this many more updates have arrived, whether or not the accumulator has taken them. `timestamp` is the
   * low 32 bits of the receiver's clock in milliseconds.
   */
  | { readonly kind: 'received'; readonly updates: number; readonly timestamp: number }
  /** The origin names that the source requested with `who`. */
  | { readonly kind: 'names'; readonly origins: readonly OriginKey[] };

/** An encoded frame and the index of its origin on this stream. */
export interface NumberedFrame {
  readonly origin: number;
  readonly frame: Uint8Array;
}

/** A message from the source to the receiver. */
export type SourceMessage =
  /** Assigns the next free indices to these origins, so that each long name is sent only once. */
  | { readonly kind: 'origins'; readonly origins: readonly OriginKey[] }
  | { readonly kind: 'updates'; readonly updates: readonly NumberedFrame[] }
  /** Requests the names of these entries in the receiver's vector, whose aliases the source cannot resolve. */
  | { readonly kind: 'who'; readonly numbers: readonly number[] }
  /** The receiver has caught up: every update in the scope has been sent. */
  | { readonly kind: 'level' }
  /** The log starts at `floor`, past the receiver's position, so the receiver needs a snapshot. */
  | { readonly kind: 'too-far-behind'; readonly origin: OriginKey; readonly floor: number };

const SUBSCRIBE = 0;
const TAKEN = 1;
const ORIGINS = 2;
const UPDATES = 3;
const LEVEL = 4;
const TOO_FAR_BEHIND = 5;
const WHO = 6;
const NAMES = 7;
const RECEIVED = 8;

const windowField = z.number().int().min(1).max(MAX_WINDOW_BYTES);
const placeField = z.uint32().max(RING_SIZE - 1);
const placeInVector = z.uint32().max(MAX_FEED_ORIGINS - 1);
const bytesField = z.instanceof(Uint8Array);

/** zod tries the variants in order, so the most frequent comes first. */
const receiverSchema = z.union([
  z.tuple([z.literal(TAKEN), windowField]),
  z.tuple([z.literal(RECEIVED), windowField, z.uint32()]),
  z.tuple([
    z.literal(SUBSCRIBE),
    z.array(peerNameField).min(1).max(MAX_SCOPE_PEERS),
    bytesField,
    windowField,
    z.uint32(),
  ]),
  // A subscription to an arc of the ring. Here the peer list holds the excluded peers.
  z.tuple([
    z.literal(SUBSCRIBE),
    z.array(peerNameField).max(MAX_SCOPE_PEERS),
    bytesField,
    windowField,
    z.uint32(),
    placeField,
    placeField,
  ]),
  z.tuple([z.literal(NAMES), listField(originField, MAX_NAMES_REQUESTED)]),
]);

/** Every source message except `updates`. */
const noticeSchema = z.union([
  z.tuple([z.literal(LEVEL)]),
  z.tuple([z.literal(ORIGINS), listField(originField, MAX_NAMES_ANNOUNCED)]),
  z.tuple([z.literal(WHO), listField(placeInVector, MAX_NAMES_REQUESTED)]),
  z.tuple([z.literal(TOO_FAR_BEHIND), originField, countField]),
]);

export function encodeReceiverMessage(message: ReceiverMessage): Uint8Array {
  if (message.kind === 'taken') return packTuple([TAKEN, message.updates]);
  if (message.kind === 'received') return packTuple([RECEIVED, message.updates, message.timestamp]);
  if (message.kind === 'names') return packTuple([NAMES, message.origins]);
  const { scope, windowBytes, salt } = message;
  const vector = encodeShortVector(message.vector);
  return 'arc' in scope
    ? packTuple([SUBSCRIBE, scope.but, vector, windowBytes, salt, scope.arc.from, scope.arc.to])
    : packTuple([SUBSCRIBE, scope, vector, windowBytes, salt]);
}

/** Throws MESSAGE_INVALID. */
export function decodeReceiverMessage(bytes: Uint8Array, maxBytes: number): ReceiverMessage {
  const fields = decodeTuple('subscription', bytes, receiverSchema, maxBytes);
  if (fields[0] === TAKEN) return { kind: 'taken', updates: fields[1] };
  if (fields[0] === RECEIVED) return { kind: 'received', updates: fields[1], timestamp: fields[2] };
  if (fields[0] === NAMES) return { kind: 'names', origins: fields[1] };
  const [, peers, vector, windowBytes, salt] = fields;
  const scope = fields.length === 7 ? { arc: { from: fields[5], to: fields[6] }, but: peers } : peers;
  return { kind: 'subscribe', scope, vector: decodeShortVector(vector), windowBytes, salt };
}

/** Returns the message as buffers to be concatenated. Long frames are not copied. */
export function encodeSourceMessage(message: SourceMessage): readonly Uint8Array[] {
  switch (message.kind) {
    case 'origins':
      return [packTuple([ORIGINS, message.origins])];
    case 'updates':
      return encodeUpdates(message.updates);
    case 'who':
      return [packTuple([WHO, message.numbers])];
    case 'level':
      return [packTuple([LEVEL])];
    case 'too-far-behind':
      return [packTuple([TOO_FAR_BEHIND, message.origin, message.floor])];
  }
}

/** Throws MESSAGE_INVALID. Frames in the result are views of `bytes`. */
export function decodeSourceMessage(bytes: Uint8Array, maxBytes: number): SourceMessage {
  return readUpdates(bytes, maxBytes) ?? readNotice(bytes, maxBytes);
}

function encodeUpdates(updates: readonly NumberedFrame[]): readonly Uint8Array[] {
  const fields: (number | Uint8Array)[] = [UPDATES];
  for (const { origin, frame } of updates) fields.push(origin, frame);
  return packTuplePieces(fields);
}

/** Parses an `updates` message, or returns null for anything else. This hot path bypasses msgpackr and zod. */
function readUpdates(bytes: Uint8Array, maxBytes: number): SourceMessage | null {
  const isShort = bytes[0]! >= 0x90 && bytes[0]! <= 0x9f;
  if (bytes.length > maxBytes || !(isShort || bytes[0] === 0xdc)) return null;
  const fields = isShort ? bytes[0]! & 0x0f : bigEndian(bytes, 1, 2);
  let at = isShort ? 1 : 3;
  if (bytes[at++] !== UPDATES || fields % 2 === 0 || fields < 3 || fields > 1 + 2 * MAX_BATCH_UPDATES) return null;
  const updates: NumberedFrame[] = [];
  for (let update = 1; update < fields; update += 2) {
    const numberBytes = lengthBytes(bytes[at]!, 0xcc);
    const origin = numberBytes === 0 ? bytes[at]! : bigEndian(bytes, at + 1, numberBytes);
    at += 1 + numberBytes;
    const headBytes = lengthBytes(bytes[at]!, 0xc4);
    const from = at + 1 + headBytes;
    at = from + bigEndian(bytes, from - headBytes, headBytes);
    // Reading past the end of the input yields NaN, which fails these comparisons.
    if (!(origin < MAX_ORIGIN_NUMBERS && headBytes > 0 && at <= bytes.length)) return null;
    if (numberBytes === 0 && origin > 0x7f) return null;
    updates.push({ origin, frame: bytes.subarray(from, at) });
  }
  return at === bytes.length ? { kind: 'updates', updates } : null;
}

/** Returns the size of the integer after a msgpack type byte: 1, 2 or 4 for `first` to `first + 2`, otherwise 0. */
function lengthBytes(head: number, first: number): number {
  return head >= first && head <= first + 2 ? 1 << (head - first) : 0;
}

function readNotice(bytes: Uint8Array, maxBytes: number): SourceMessage {
  const fields = decodeTuple('update stream', bytes, noticeSchema, maxBytes);
  switch (fields[0]) {
    case ORIGINS:
      return { kind: 'origins', origins: fields[1] };
    case WHO:
      return { kind: 'who', numbers: fields[1] };
    case LEVEL:
      return { kind: 'level' };
    case TOO_FAR_BEHIND:
      return { kind: 'too-far-behind', origin: fields[1], floor: fields[2] };
  }
}
