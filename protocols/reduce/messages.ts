import * as z from 'zod';
import { readIntegers } from '../../src/codecs/dense.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { bytesOfEntries } from '../../src/support/bytes.ts';
import { packTuple } from '../flat-tuple.ts';
import { countField, decodeTuple, listField, originField } from '../tuples.ts';

/** The all-reduce protocol. Messages flow one way, from the peer that opens the channel. */
export const REDUCE_PROTOCOL = '/murmuration/reduce/1';

/** Upper bounds on the fixed overhead of a message and on the size of one contribution record. */
const ENVELOPE_BYTES = 64;
const SHARE_BYTES = 192;
const BYTES_PER_ENTRY = 4;

/** The metadata that a peer sends with its vector. */
export interface Contribution {
  readonly origin: OriginKey;
  /** Number of samples that the peer has trained on so far. */
  readonly samples: number;
}

/** One all-reduce message: a chunk of the partial sum, and the contributors that the receiver may not know yet. */
export interface ReduceChunk {
  /** Number of all-reduces that the sender completed before this one. */
  readonly turn: number;
  readonly step: number;
  readonly shares: readonly Contribution[];
  readonly values: Int32Array;
}

/** The run parameters that limit the size of a message. */
export interface ChunkBounds {
  /** Number of peers in the run. */
  readonly peers: number;
  /** Number of model parameters. */
  readonly size: number;
}

export function encodeChunk({ turn, step, shares, values }: ReduceChunk): Uint8Array {
  const contributions = shares.map(({ origin, samples }) => [origin, samples]);
  return packTuple([turn, step, contributions, bytesOfEntries(values)]);
}

/** Decodes a message. Returns null if the payload is not a whole number of integers. Throws MESSAGE_INVALID. */
export function decodeChunk(bytes: Uint8Array, bounds: ChunkBounds): ReduceChunk | null {
  const schema = z.tuple([
    countField,
    countField,
    listField(z.tuple([originField, countField]), bounds.peers),
    z.instanceof(Uint8Array),
  ]);
  const tokens = 5 + 3 * bounds.peers;
  const [turn, step, contributions, payload] = decodeTuple(
    'all-reduce message',
    bytes,
    schema,
    maxChunkBytes(bounds),
    tokens,
  );
  const values = readIntegers(payload);
  return values && { turn, step, shares: contributions.map(([origin, samples]) => ({ origin, samples })), values };
}

export function maxChunkBytes({ peers, size }: ChunkBounds): number {
  return ENVELOPE_BYTES + SHARE_BYTES * peers + BYTES_PER_ENTRY * size;
}
