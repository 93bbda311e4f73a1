import * as z from 'zod';
import { readIntegers } from '../../src/codecs/dense-int32.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { bytesOfEntries } from '../../src/support/bytes.ts';
import { packTuple } from '../flat-tuple.ts';
import { countField, decodeTuple, listField, originField } from '../tuples.ts';

/** A channel for parts of sums, from whoever opens it. */
export const REDUCE_PROTOCOL = '/murmuration/reduce/1';

/** Bytes around the integers and shares of a message, and of a share with the longest name and count, both rounded up. */
const ENVELOPE_BYTES = 64;
const SHARE_BYTES = 192;
const BYTES_PER_ENTRY = 4;

/** What a peer tells of itself with its vector. */
export interface Share {
  readonly origin: OriginKey;
  /** That it has trained on so far. */
  readonly samples: number;
}

/** A stretch of a sum on its way, and whose vectors are in it that its receiver may not know of. */
export interface Part {
  /** Of all sums that the sender has taken part in. */
  readonly turn: number;
  readonly step: number;
  readonly shares: readonly Share[];
  readonly values: Int32Array;
}

/** What no part of a run exceeds. */
export interface PartBounds {
  /** Peers of the run. */
  readonly peers: number;
  /** Parameters. */
  readonly size: number;
}

export function encodePart({ turn, step, shares, values }: Part): Uint8Array {
  const told = shares.map(({ origin, samples }) => [origin, samples]);
  return packTuple([turn, step, told, bytesOfEntries(values)]);
}

/** Throws MESSAGE_INVALID; null where the bytes are of no whole integers. */
export function decodePart(bytes: Uint8Array, bounds: PartBounds): Part | null {
  const schema = z.tuple([
    countField,
    countField,
    listField(z.tuple([originField, countField]), bounds.peers),
    z.instanceof(Uint8Array),
  ]);
  const tokens = 5 + 3 * bounds.peers;
  const [turn, step, told, payload] = decodeTuple('part of a sum', bytes, schema, maxPartBytes(bounds), tokens);
  const values = readIntegers(payload);
  return values && { turn, step, shares: told.map(([origin, samples]) => ({ origin, samples })), values };
}

export function maxPartBytes({ peers, size }: PartBounds): number {
  return ENVELOPE_BYTES + SHARE_BYTES * peers + BYTES_PER_ENTRY * size;
}
