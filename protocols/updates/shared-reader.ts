import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { sameBits } from '../../src/support/bytes.ts';
import { type DecodedUpdate, FrameReader, type UpdateReader } from './update-reader.ts';

/**
 * Minimum cache size. With a thousand peers and a small model, about ten rounds of updates from each peer are in flight
 * at any time.
 */
const MIN_CACHE_BYTES = 32 * 2 ** 20;
/** Maximum cache size, reached when peers send whole models. */
const MAX_CACHE_BYTES = 256 * 2 ** 20;
/** Between those limits, the cache holds this many rounds of updates from every peer. */
const ROUNDS = 3;
/** Bytes cached per entry: its encoded form plus the decoded integer. */
const BYTES_PER_ENTRY = 8;
/** Approximate object overhead of a cached update. */
const OBJECT_BYTES = 500;
/**
 * A frame holds only the low 32 bits of its timestamp. All peers whose clocks are this close to it decode the same
 * time.
 */
const SAME_TIME_MS = 2 ** 31 - 1;

/** Number of bytes hashed at each end of a frame. */
const HEAD_BYTES = 20;
const TAIL_BYTES = 12;

/** Creates the update reader that all peers in one process or simulation share. */
export function sharedReader({ peers, layout, exchange }: SwarmConfig): UpdateReader {
  const { latticeBits, density, partitions } = exchange;
  const update = (BYTES_PER_ENTRY * density * layout.size) / partitions;
  const maxBytes = Math.min(MAX_CACHE_BYTES, Math.max(MIN_CACHE_BYTES, ROUNDS * peers * update));
  return new SharedReader(new FrameReader(layout, fixedPointUnit(latticeBits)), maxBytes);
}

/**
 * A FIFO cache in front of another reader, so that peers in one process decode, validate and store each frame
 * only once. The results are identical to those of the wrapped reader.
 */
export class SharedReader implements UpdateReader {
  readonly #reader: UpdateReader;
  /** Decoded updates by frame hash, oldest first. On a hash collision, the newer update replaces the older. */
  readonly #cache = new Map<number, DecodedUpdate>();
  readonly #maxBytes: number;
  #cachedBytes = 0;

  constructor(reader: UpdateReader, maxBytes = MIN_CACHE_BYTES) {
    this.#reader = reader;
    this.#maxBytes = maxBytes;
  }

  read(origin: OriginKey, bytes: Uint8Array, nowMs: number): DecodedUpdate {
    const key = hashOf(bytes);
    const known = this.#cache.get(key);
    if (known !== undefined && isOf(known, origin, bytes) && isNear(known, nowMs)) return known;
    // Copy the frame, so that the cache does not keep the whole message alive.
    const read = this.#reader.read(origin, bytes.slice(), nowMs);
    this.#evict(key);
    this.#cache.set(key, read);
    this.#cachedBytes += bytesOf(read);
    while (this.#cachedBytes > this.#maxBytes) this.#evict(this.#cache.keys().next().value!);
    return read;
  }

  #evict(key: number): void {
    const read = this.#cache.get(key);
    if (read === undefined) return;
    this.#cache.delete(key);
    this.#cachedBytes -= bytesOf(read);
  }
}

function bytesOf({ entry, delta }: DecodedUpdate): number {
  return OBJECT_BYTES + entry.bytes.byteLength + delta.values.byteLength + (delta.positions?.byteLength ?? 0);
}

function isOf({ entry }: DecodedUpdate, origin: OriginKey, bytes: Uint8Array): boolean {
  return entry.origin === origin && sameBits(entry.bytes, bytes);
}

function isNear({ frame }: DecodedUpdate, nowMs: number): boolean {
  return Math.abs(frame.publishedAtMs - nowMs) < SAME_TIME_MS;
}

/** Returns the 32-bit FNV-1a hash of a frame's first and last bytes, which are the ones most likely to differ. */
function hashOf(bytes: Uint8Array): number {
  const { length } = bytes;
  let hash = 0x811c9dc5;
  for (let i = Math.min(HEAD_BYTES, length) - 1; i >= 0; i--) hash = Math.imul(hash ^ bytes[i]!, 0x01000193);
  for (let i = Math.max(0, length - TAIL_BYTES); i < length; i++) hash = Math.imul(hash ^ bytes[i]!, 0x01000193);
  return hash;
}
