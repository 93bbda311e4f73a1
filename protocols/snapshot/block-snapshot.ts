import * as z from 'zod';
import { addFingerprints, LinearHash, sameFingerprint, zeroFingerprint } from '../../src/sum/fingerprint.ts';
import type { SumSnapshot } from '../../src/sum/replicated-sum.ts';
import type { ReadableBytes } from '../../src/support/spool.ts';
import { packTuple } from '../flat-tuple.ts';
import { countField, decodeTuple, listField, originField } from '../tuples.ts';
import { compress, decompress, invalidSnapshot } from './byte-planes.ts';
import { MAX_HEAD_BYTES, MAX_HEAD_TOKENS, MAX_SNAPSHOT_ORIGINS } from './constants.ts';
import { laneField } from './snapshot.ts';

const BLOCK_SNAPSHOT_VERSION = 2;
/** Number of entries that are compressed together. A block takes a few milliseconds. */
const BLOCK_ENTRIES = 2 ** 18;
const LENGTH_BYTES = 4;

const headSchema = z.tuple([
  z.literal(BLOCK_SNAPSHOT_VERSION),
  countField,
  listField(z.tuple([originField, countField, laneField, laneField]), MAX_SNAPSHOT_ORIGINS),
]);

const zeros = new Int32Array(BLOCK_ENTRIES);

/** The version vector and fingerprints of a snapshot. */
export type SnapshotOrigins = Omit<SumSnapshot, 'values'>;

/** A run of consecutive entries of the shared sum. */
export interface Block {
  readonly offset: number;
  readonly values: Int32Array;
}

/**
 * Encodes a shared sum that started from zero, as a header and a series of blocks. No step needs more than one block in
 * memory, so the model may be of any size. The sum must not change until the last piece has been yielded.
 */
export function* encodeBlockSnapshot({ values, vector, fingerprints }: SumSnapshot): Generator<Uint8Array> {
  const hashes = new Map(fingerprints);
  const origins = vector.map(([origin, sequence]) => [origin, sequence, ...(hashes.get(origin) ?? zeroFingerprint)]);
  yield withLength(packTuple([BLOCK_SNAPSHOT_VERSION, values.length, origins]));
  for (let offset = 0; offset < values.length; offset += BLOCK_ENTRIES) {
    const block = values.subarray(offset, offset + BLOCK_ENTRIES);
    yield withLength(compress(block, zeros.subarray(0, block.length)));
  }
}

/** Reads the output of `encodeBlockSnapshot`. All methods throw MESSAGE_INVALID. */
export class BlockSnapshotReader {
  readonly origins: SnapshotOrigins;
  readonly #bytes: ReadableBytes;
  readonly #parameters: number;
  readonly #hash: LinearHash;
  readonly #bodyAt: number;

  constructor(bytes: ReadableBytes, { parameters, hashSeed }: { parameters: number; hashSeed: number }) {
    this.#bytes = bytes;
    this.#parameters = parameters;
    this.#hash = new LinearHash(hashSeed);
    const head = this.#recordAt(0);
    const [, count, origins] = decodeTuple('snapshot', head, headSchema, MAX_HEAD_BYTES, MAX_HEAD_TOKENS);
    if (count !== parameters) {
      throw invalidSnapshot('parameters', `the snapshot has ${count}, but the model has ${parameters}`);
    }
    if (new Set(origins.map(([origin]) => origin)).size < origins.length) {
      throw invalidSnapshot('origins', 'contain a duplicate');
    }
    this.#bodyAt = LENGTH_BYTES + head.length;
    this.origins = {
      vector: origins.map(([origin, sequence]) => [origin, sequence]),
      fingerprints: origins.map(([origin, , first, second]) => [origin, [first, second]]),
    };
  }

  /** Yields the blocks in order. Only after the last one does it check that they match the listed updates. */
  *blocks(): Generator<Block> {
    let fingerprint = zeroFingerprint;
    let at = this.#bodyAt;
    for (let offset = 0; offset < this.#parameters; offset += BLOCK_ENTRIES) {
      const record = this.#recordAt(at);
      at += LENGTH_BYTES + record.length;
      const values = decompress(record, zeros.subarray(0, Math.min(BLOCK_ENTRIES, this.#parameters - offset)));
      fingerprint = addFingerprints(fingerprint, this.#hash.ofDelta({ positions: null, offset, values }));
      yield { offset, values };
    }
    if (at !== this.#bytes.length) throw invalidSnapshot('length', 'there are bytes after the last block');
    const expected = this.origins.fingerprints.reduce((sum, [, part]) => addFingerprints(sum, part), zeroFingerprint);
    if (!sameFingerprint(fingerprint, expected)) throw invalidSnapshot('fingerprint', 'does not match the weights');
  }

  #recordAt(at: number): Uint8Array {
    const prefix = Buffer.from(this.#bytes.subarray(at, at + LENGTH_BYTES));
    const length = prefix.length === LENGTH_BYTES ? prefix.readUInt32BE() : Number.POSITIVE_INFINITY;
    const end = at + LENGTH_BYTES + length;
    if (end > this.#bytes.length) throw invalidSnapshot('length', 'the snapshot is truncated');
    if (length > MAX_HEAD_BYTES) throw invalidSnapshot('length', 'a block is too long');
    return this.#bytes.subarray(at + LENGTH_BYTES, end);
  }
}

function withLength(record: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(LENGTH_BYTES + record.length);
  bytes.writeUInt32BE(record.length);
  bytes.set(record, LENGTH_BYTES);
  return bytes;
}
