import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { sameBits } from '../../src/support/bytes.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import { FrameReader, type ReadUpdate, type UpdateReader } from './update-reader.ts';

/**
 * Least memory for the updates that are remembered: in a swarm of a thousand that learns a small model some ten rounds of each
 * are on their way at any moment.
 */
const LEAST_BYTES = 32 * 2 ** 20;
/** And the most, for peers that send whole models. */
const MOST_BYTES = 256 * 2 ** 20;
/** Rounds of all peers that are on their way then. */
const ROUNDS = 3;
/** Of an entry as it came, and as an integer. */
const BYTES_AN_ENTRY = 8;
/** What an update takes beside its bytes and entries, about. */
const OBJECT_BYTES = 500;
/** A frame tells the lowest 32 bits of its time: within this of the time read, any reader reads the same. */
const SAME_TIME_MS = 2 ** 31 - 1;

/** Of a frame that are hashed. */
const HEAD_BYTES = 20;
const TAIL_BYTES = 12;

/** What all peers of one process, or of a simulation, read updates with. */
export function sharedReader({ peers, layout, exchange }: SwarmConfig): UpdateReader {
  const { latticeBits, density, partitions } = exchange;
  const update = (BYTES_AN_ENTRY * density * layout.size) / partitions;
  const mostBytes = Math.min(MOST_BYTES, Math.max(LEAST_BYTES, ROUNDS * peers * update));
  return new SharedReader(new FrameReader(layout, fixedPointUnit(latticeBits)), mostBytes);
}

/**
 * One reader for many peers: equal bytes are read and checked once, however many take them, and kept once.
 * What it answers is what the reader behind it would, so that no peer can tell.
 */
export class SharedReader implements UpdateReader {
  readonly #reader: UpdateReader;
  /** By hash, in the order in which they were first read; of two with one hash the later one is remembered. */
  readonly #read = new Map<number, ReadUpdate>();
  readonly #mostBytes: number;
  #rememberedBytes = 0;

  constructor(reader: UpdateReader, mostBytes = LEAST_BYTES) {
    this.#reader = reader;
    this.#mostBytes = mostBytes;
  }

  read(origin: OriginKey, bytes: Uint8Array, nowMs: number): ReadUpdate {
    const key = hashOf(bytes);
    const known = this.#read.get(key);
    if (known !== undefined && isOf(known, origin, bytes) && isNear(known, nowMs)) return known;
    // A copy, for what is remembered must not hold on to a whole message.
    const read = this.#reader.read(origin, bytes.slice(), nowMs);
    this.#forget(key);
    this.#read.set(key, read);
    this.#rememberedBytes += bytesOf(read);
    while (this.#rememberedBytes > this.#mostBytes) this.#forget(this.#read.keys().next().value!);
    return read;
  }

  #forget(key: number): void {
    const read = this.#read.get(key);
    if (read === undefined) return;
    this.#read.delete(key);
    this.#rememberedBytes -= bytesOf(read);
  }
}

function bytesOf({ entry, delta }: ReadUpdate): number {
  return OBJECT_BYTES + entry.bytes.byteLength + delta.values.byteLength + (delta.positions?.byteLength ?? 0);
}

function isOf({ entry }: ReadUpdate, origin: OriginKey, bytes: Uint8Array): boolean {
  return entry.origin === origin && sameBits(entry.bytes, bytes);
}

function isNear({ frame }: ReadUpdate, nowMs: number): boolean {
  return Math.abs(frame.publishedAtMs - nowMs) < SAME_TIME_MS;
}

/** FNV-1a, 32 bits (Fowler, Noll and Vo), of where frames differ: numbers and times at their head, entries at their end. */
function hashOf(bytes: Uint8Array): number {
  const { length } = bytes;
  let hash = 0x811c9dc5;
  for (let i = Math.min(HEAD_BYTES, length) - 1; i >= 0; i--) hash = Math.imul(hash ^ bytes[i]!, 0x01000193);
  for (let i = Math.max(0, length - TAIL_BYTES); i < length; i++) hash = Math.imul(hash ^ bytes[i]!, 0x01000193);
  return hash;
}
