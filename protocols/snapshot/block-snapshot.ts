import * as z from 'zod';
import { MAX_CARRIES } from '../../src/sum/carries.ts';
import {
  addFingerprints,
  type Fingerprint,
  LinearHash,
  sameFingerprint,
  zeroFingerprint,
} from '../../src/sum/fingerprint.ts';
import { isWithin, MAX_FIXED_POINT_VALUE } from '../../src/sum/fixed-point.ts';
import type { SumSnapshot } from '../../src/sum/replicated-sum.ts';
import type { ReadableBytes } from '../../src/support/spool.ts';
import { packTuple } from '../flat-tuple.ts';
import { countField, decodeTuple, listField, originField } from '../tuples.ts';
import { compress, decompress, invalidSnapshot } from './byte-planes.ts';
import { MAX_HEAD_BYTES, MAX_HEAD_TOKENS, MAX_SNAPSHOT_ORIGINS } from './constants.ts';

const BLOCK_SNAPSHOT_VERSION = 2;
/** Number of entries that are compressed together. A block takes a few milliseconds. */
const BLOCK_ENTRIES = 2 ** 18;
const LENGTH_BYTES = 4;

export const lanesField = z.tuple([z.uint32(), z.uint32()]);
export const originsField = listField(z.tuple([originField, countField, z.uint32(), z.uint32()]), MAX_SNAPSHOT_ORIGINS);
const headSchema = z.tuple([
  z.literal(BLOCK_SNAPSHOT_VERSION),
  countField,
  originsField,
  lanesField.nullable().optional(),
  listField(z.tuple([countField, z.int32()]), MAX_CARRIES).optional(),
]);

const zeros = new Int32Array(BLOCK_ENTRIES);
const startHash = new LinearHash(0);

/** What a snapshot is decoded with. It is the same for all peers of a run. */
export interface SnapshotContext {
  readonly parameters: number;
  readonly hashSeed: number;
  /** The initial value of the shared sum. If omitted, the sum starts from zero and may have carries. */
  readonly start?: Int32Array | undefined;
}

/** The version vector, fingerprints and carries of a snapshot. */
export type SnapshotOrigins = Omit<SumSnapshot, 'values'>;

/** A run of consecutive entries of the shared sum. */
export interface Block {
  readonly offset: number;
  readonly values: Int32Array;
}

/**
 * Encodes the change of a shared sum since `start`, as a header and a series of blocks. No step needs more than one block
 * in memory, so the model may be of any size. The sum must not change until the last piece has been yielded.
 */
export function* encodeBlockSnapshot(snapshot: SumSnapshot, start?: Int32Array): Generator<Uint8Array> {
  const { values, vector, fingerprints, carries = [] } = snapshot;
  const hashes = new Map(fingerprints);
  const origins = vector.map(([origin, sequence]) => [origin, sequence, ...(hashes.get(origin) ?? zeroFingerprint)]);
  yield withLength(
    packTuple([BLOCK_SNAPSHOT_VERSION, values.length, origins, start ? hashOfStart(start) : null, carries]),
  );
  for (let offset = 0; offset < values.length; offset += BLOCK_ENTRIES) {
    const block = values.subarray(offset, offset + BLOCK_ENTRIES);
    yield withLength(compress(block, blockOf(start, offset, block.length)));
  }
}

/** Reads the output of `encodeBlockSnapshot`. All methods throw MESSAGE_INVALID. */
export class BlockSnapshotReader {
  readonly origins: SnapshotOrigins;
  readonly #bytes: ReadableBytes;
  readonly #parameters: number;
  readonly #start: Int32Array | undefined;
  readonly #hash: LinearHash;
  readonly #bodyAt: number;

  constructor(bytes: ReadableBytes, { parameters, hashSeed, start }: SnapshotContext) {
    this.#start = start;
    this.#bytes = bytes;
    this.#parameters = parameters;
    this.#hash = new LinearHash(hashSeed);
    const head = this.#recordAt(0);
    const fields = decodeTuple('snapshot', head, headSchema, MAX_HEAD_BYTES, MAX_HEAD_TOKENS + 3 * MAX_CARRIES);
    const [, count, origins, startLanes = null, carries = []] = fields;
    const listed = checkedOrigins([count, startLanes, origins], parameters, start);
    if (carries.some(([index]) => index >= parameters)) throw invalidSnapshot('carries', 'an index is out of range');
    this.#bodyAt = LENGTH_BYTES + head.length;
    this.origins = { ...listed, ...(carries.length > 0 && { carries }) };
  }

  /** Yields the blocks in order. Only after the last one does it check that they match the listed updates. */
  *blocks(): Generator<Block> {
    let fingerprint = zeroFingerprint;
    let at = this.#bodyAt;
    for (let offset = 0; offset < this.#parameters; offset += BLOCK_ENTRIES) {
      const record = this.#recordAt(at);
      at += LENGTH_BYTES + record.length;
      const count = Math.min(BLOCK_ENTRIES, this.#parameters - offset);
      const values = decompress(record, blockOf(this.#start, offset, count));
      if (this.#start !== undefined) requireWeightRange(values);
      fingerprint = addFingerprints(fingerprint, this.#hash.ofDelta({ positions: null, offset, values }));
      yield { offset, values };
    }
    if (at !== this.#bytes.length) throw invalidSnapshot('length', 'there are bytes after the last block');
    const initial = this.#start === undefined ? zeroFingerprint : this.#hash.ofVector(this.#start);
    const expected = this.origins.fingerprints.reduce((sum, [, part]) => addFingerprints(sum, part), initial);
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

/** Checks that a header of either version fits this run, and returns the updates that it lists. Throws MESSAGE_INVALID. */
export function checkedOrigins(
  [count, startLanes, origins]: [count: number, start: Fingerprint | null, origins: z.output<typeof originsField>],
  parameters: number,
  start: Int32Array | undefined,
): SnapshotOrigins {
  if (count !== parameters)
    throw invalidSnapshot('parameters', `the snapshot has ${count}, but the model has ${parameters}`);
  const hasSameStart = start && startLanes ? sameFingerprint(hashOfStart(start), startLanes) : !start && !startLanes;
  if (!hasSameStart) throw invalidSnapshot('start', 'the initial weights differ from those of this run');
  if (new Set(origins.map(([origin]) => origin)).size < origins.length)
    throw invalidSnapshot('origins', 'contain a duplicate');
  return {
    vector: origins.map(([origin, sequence]) => [origin, sequence]),
    fingerprints: origins.map(([origin, , first, second]) => [origin, [first, second]]),
  };
}

/** Hashes the initial weights. The seed is fixed, so that the hash does not depend on the run's seed. */
export function hashOfStart(start: Int32Array): Fingerprint {
  return startHash.ofVector(start);
}

/** Throws MESSAGE_INVALID if a weight of a sum without carries is close to overflowing. */
export function requireWeightRange(values: Int32Array): void {
  if (!isWithin(values, MAX_FIXED_POINT_VALUE)) throw invalidSnapshot('values', 'a weight is out of range');
}

function blockOf(start: Int32Array | undefined, offset: number, count: number): Int32Array {
  return start?.subarray(offset, offset + count) ?? zeros.subarray(0, count);
}

function withLength(record: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(LENGTH_BYTES + record.length);
  bytes.writeUInt32BE(record.length);
  bytes.set(record, LENGTH_BYTES);
  return bytes;
}
