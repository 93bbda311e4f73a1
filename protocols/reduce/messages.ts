import * as z from 'zod';
import { readIntegers } from '../../src/codecs/dense.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { bytesOfEntries } from '../../src/support/bytes.ts';
import { invalidMessage } from '../../src/support/errors.ts';
import { packTuple } from '../flat-tuple.ts';
import { countField, decodeTuple, hexField, listField, originField } from '../tuples.ts';

/** The all-reduce protocol. Messages flow one way, from the peer that opens the channel. */
export const REDUCE_PROTOCOL = '/murmuration/reduce/2';

/** Upper bounds on the fixed overhead of a message and on the size of one contribution record. */
const ENVELOPE_BYTES = 64;
const SHARE_BYTES = 192;
const BYTES_PER_ENTRY = 4;

export const GROUP_KEY_BYTES = 16;

/** The group that a peer wants to train in. It forms once all of its peers propose the same. */
export interface Proposal {
  /** Grows with each search for a group. A peer adopts the highest number that it sees. */
  readonly attempt: number;
  /** The digest of the group's peers and of the sender's updates, or null if the sender has given up on this attempt. */
  readonly key: string | null;
}

/** The metadata that a peer sends with its vector. */
export interface Contribution {
  readonly origin: OriginKey;
  /** Number of samples that the peer has trained on so far. */
  readonly samples: number;
}

/** One all-reduce message: a chunk of the partial sum, and the contributors that the receiver may not know yet. */
export interface ReduceChunk {
  /** Number of rounds that the swarm completed before this one. */
  readonly turn: number;
  readonly step: number;
  readonly shares: readonly Contribution[];
  readonly values: Int32Array;
}

/** The run parameters that limit the size of a message. */
export interface ChunkBounds {
  /** The most peers in a group. */
  readonly peers: number;
  /** Number of model parameters. */
  readonly size: number;
}

export function encodeChunk({ turn, step, shares, values }: ReduceChunk): Uint8Array {
  const contributions = shares.map(({ origin, samples }) => [origin, samples]);
  return packTuple([turn, step, contributions, bytesOfEntries(values)]);
}

export function encodeProposal({ attempt, key }: Proposal): Uint8Array {
  return packTuple([attempt, key === null ? null : Buffer.from(key, 'hex')]);
}

const proposalSchema = z.tuple([countField, hexField(GROUP_KEY_BYTES).nullable()]);
/** The first byte of a msgpack list of two. */
const PROPOSAL_TAG = 0x92;

/** Throws MESSAGE_INVALID. */
export function decodeMessage(bytes: Uint8Array, bounds: ChunkBounds): Proposal | ReduceChunk {
  const message = 'all-reduce message';
  if (bytes[0] === PROPOSAL_TAG) {
    const [attempt, key] = decodeTuple(message, bytes, proposalSchema, ENVELOPE_BYTES, 3);
    return { attempt, key };
  }
  const schema = z.tuple([
    countField,
    countField,
    listField(z.tuple([originField, countField]), bounds.peers),
    z.instanceof(Uint8Array),
  ]);
  const tokens = 5 + 3 * bounds.peers;
  const [turn, step, contributions, payload] = decodeTuple(message, bytes, schema, maxChunkBytes(bounds), tokens);
  const values = readIntegers(payload);
  if (values === null) throw invalidMessage(message, 'values', 'are not whole integers');
  return { turn, step, shares: contributions.map(([origin, samples]) => ({ origin, samples })), values };
}

export function maxChunkBytes({ peers, size }: ChunkBounds): number {
  return ENVELOPE_BYTES + SHARE_BYTES * peers + BYTES_PER_ENTRY * size;
}
