import * as z from 'zod';
import type { PeerName } from '../../src/sum/origin.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { invalidMessage } from '../../src/support/errors.ts';
import { packTuple } from '../flat-tuple.ts';
import { countField, decodeTuple, MAX_NAME_CHARACTERS, peerNameField } from '../tuples.ts';

/** The protocol with which peers announce their mean gradients. See peer/sync/variates/README.md. */
export const VARIATES_PROTOCOL = '/murmuration/variates/1';
export const MAX_RANK = 16;
/** A vector is a float32 scale, followed by four bits per entry, which stand for -LEVELS to LEVELS. */
const SCALE_BYTES = 4;
const LEVELS = 7;
const HEADER_BYTES = 32;
/** The most that the author and the time add to a relayed announcement. */
const RELAY_BYTES = MAX_NAME_CHARACTERS + 16;
/** The two lists and their five values. */
const MAX_TOKENS = 7;

/** A tensor as a matrix, whose rows are its first axis. */
export interface Sides {
  readonly rows: number;
  readonly columns: number;
}

/** Low-rank approximations of all trainable tensors. */
export interface LowRankFactors {
  /** The number of outer products for each tensor, which may be 0. */
  readonly ranks: readonly number[];
  /** For each product, its left vector and then its right one. */
  readonly values: Float32Array;
}

export interface Announcement extends LowRankFactors {
  /** How much of the correction its author wants to apply, from 0 to 1. */
  readonly strength: number;
  /** Set in gossip, where receivers relay the announcement. The time is by the author's clock. */
  readonly relay?: { readonly author: PeerName; readonly sentAtMs: number };
}

export function sidesOf({ tensors }: TensorLayout): Sides[] {
  return tensors.map(({ shape: [rows = 1], size }) => ({ rows, columns: size / rows || 0 }));
}

/** Returns the number of values in factors of these ranks. */
export function factorsLength(ranks: readonly number[], sides: readonly Sides[]): number {
  return sides.reduce((sum, { rows, columns }, tensor) => sum + ranks[tensor]! * (rows + columns), 0);
}

/** Returns a bound on the size of an announcement. */
export function announcementBytes(ranks: readonly number[], sides: readonly Sides[]): number {
  return HEADER_BYTES + ranks.length + payloadBytes(ranks, sides);
}

export function maxAnnouncementBytes(sides: readonly Sides[]): number {
  return announcementBytes(ranksUpTo(MAX_RANK, sides), sides) + RELAY_BYTES;
}

export function ranksUpTo(rank: number, sides: readonly Sides[]): number[] {
  return sides.map(({ rows, columns }) => Math.min(rank, rows, columns));
}

export function encodeAnnouncement(
  { strength, ranks, values, relay }: Announcement,
  sides: readonly Sides[],
): Uint8Array {
  const payload = Buffer.alloc(payloadBytes(ranks, sides));
  for (const [vector, at] of vectorsOf({ ranks, values }, sides)) {
    let largest = 0;
    for (let k = 0; k < vector.length; k++) largest = Math.max(largest, Math.abs(vector[k]!));
    const first = payload.writeFloatLE(largest / LEVELS, at);
    for (let k = 0; k < vector.length; k++)
      payload[first + (k >>> 1)]! |= (LEVELS + Math.round((LEVELS * vector[k]!) / largest || 0)) << (4 * (k & 1));
  }
  return packTuple([strength, Buffer.from(ranks), payload, ...(relay ? [[relay.author, relay.sentAtMs]] : [])]);
}

const schema = z.tuple([
  z.number().min(0).max(1),
  z.instanceof(Uint8Array),
  z.instanceof(Uint8Array),
  z.tuple([peerNameField, countField]).optional(),
]);

/** Throws MESSAGE_INVALID. */
export function decodeAnnouncement(bytes: Uint8Array, sides: readonly Sides[]): Announcement {
  const most = ranksUpTo(MAX_RANK, sides);
  const [strength, packedRanks, payload, relay] = decodeTuple(
    'variates',
    bytes,
    schema,
    maxAnnouncementBytes(sides),
    MAX_TOKENS,
  );
  if (packedRanks.length !== most.length || packedRanks.some((rank, tensor) => rank > most[tensor]!))
    throw invalidMessage('variates', 'ranks', 'do not fit the model');
  const ranks = [...packedRanks];
  if (payload.length !== payloadBytes(ranks, sides))
    throw invalidMessage('variates', 'payload', 'has the wrong length');
  const values = new Float32Array(factorsLength(ranks, sides));
  const view = new DataView(payload.buffer, payload.byteOffset, payload.length);
  for (const [vector, at] of vectorsOf({ ranks, values }, sides)) {
    const scale = view.getFloat32(at, true);
    if (!Number.isFinite(Math.fround(2 * LEVELS * scale))) throw invalidMessage('variates', 'scale', 'is out of range');
    for (let k = 0; k < vector.length; k++)
      vector[k] = scale * (((payload[at + SCALE_BYTES + (k >>> 1)]! >> (4 * (k & 1))) & 15) - LEVELS);
  }
  return { strength, ranks, values, ...(relay && { relay: { author: relay[0], sentAtMs: relay[1] } }) };
}

function vectorBytes(length: number): number {
  return SCALE_BYTES + Math.ceil(length / 2);
}

function payloadBytes(ranks: readonly number[], sides: readonly Sides[]): number {
  const productBytes = ({ rows, columns }: Sides) => vectorBytes(rows) + vectorBytes(columns);
  return sides.reduce((sum, each, tensor) => sum + ranks[tensor]! * productBytes(each), 0);
}

/** Yields each vector with its position in the payload. */
function* vectorsOf({ ranks, values }: LowRankFactors, sides: readonly Sides[]): Generator<[Float32Array, number]> {
  let [index, at] = [0, 0];
  for (const [tensor, { rows, columns }] of sides.entries()) {
    for (let vector = 0; vector < 2 * ranks[tensor]!; vector++) {
      const length = vector % 2 === 0 ? rows : columns;
      yield [values.subarray(index, index + length), at];
      index += length;
      at += vectorBytes(length);
    }
  }
}
