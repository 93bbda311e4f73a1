import { createHash } from 'node:crypto';
import { type OriginKey, type PeerName, peerOf } from './origin.ts';

/** How an update `(from, to]` relates to the updates that a version vector already covers. */
export type UpdateOrder =
  /** The update directly follows the last applied one. */
  | 'next'
  /** The update has already been applied. */
  | 'covered'
  /** One or more earlier updates are missing. */
  | 'gap'
  /** The update is a merged one that is partly applied, and it cannot be split. */
  | 'straddles';

/**
 * Cap on the reported number of updates, in case a hostile origin uses huge sequence numbers. Reaching it takes 8,900
 * years at 1,000 updates per second, and sums of such counts are still exact in a double.
 */
export const MAX_TOTAL = 2 ** 48;

/** Maps each origin to the highest sequence number that has been applied without gaps. */
export class VersionVector {
  readonly #highest: Map<OriginKey, number>;
  #total = 0;
  #digest: string | null = null;

  constructor(entries: Iterable<readonly [OriginKey, number]> = []) {
    this.#highest = new Map(entries);
    for (const sequence of this.#highest.values()) this.#total += sequence;
  }

  /** Returns the highest applied sequence number of an origin, or 0 if the origin is unknown. */
  get(origin: OriginKey): number {
    return this.#highest.get(origin) ?? 0;
  }

  classify(origin: OriginKey, from: number, to: number): UpdateOrder {
    const highest = this.get(origin);
    if (from === highest) return 'next';
    if (to <= highest) return 'covered';
    return from > highest ? 'gap' : 'straddles';
  }

  /** Advances an origin to sequence number `to`. The caller must have checked that the update is next in order. */
  advance(origin: OriginKey, to: number): void {
    this.#total += to - this.get(origin);
    this.#highest.set(origin, to);
    this.#digest = null;
  }

  /** Replaces all entries. */
  replace(entries: Iterable<readonly [OriginKey, number]>): void {
    this.#digest = null;
    this.#total = 0;
    this.#highest.clear();
    for (const [origin, sequence] of entries) this.advance(origin, sequence);
  }

  /** Returns the number of updates from all origins, capped at `MAX_TOTAL`. */
  total(): number {
    return Math.min(MAX_TOTAL, this.#total);
  }

  /** Returns whether this vector includes every update that `other` includes. */
  covers(other: VersionVector): boolean {
    for (const [origin, sequence] of other.#highest) if (this.get(origin) < sequence) return false;
    return true;
  }

  equals(other: VersionVector): boolean {
    return this.covers(other) && other.covers(this);
  }

  /** Returns the first 128 bits of the vector's SHA-256, in hexadecimal. Cached until the vector changes. */
  digest(): string {
    if (this.#digest === null) {
      const sorted = [...this.#highest].filter(([, sequence]) => sequence > 0).sort(([a], [b]) => (a < b ? -1 : 1));
      this.#digest = createHash('sha256').update(JSON.stringify(sorted)).digest('hex').slice(0, 32);
    }
    return this.#digest;
  }

  isEmpty(): boolean {
    return this.#highest.size === 0;
  }

  entries(): IterableIterator<[OriginKey, number]> {
    return this.#highest.entries();
  }
}

/** Returns the number of updates per peer, summed over the peer's incarnations. */
export function sequencesByPeer(entries: Iterable<readonly [OriginKey, number]>): Record<PeerName, number> {
  // A null prototype keeps peer names such as "constructor" from matching inherited properties.
  const sums: Record<PeerName, number> = Object.create(null);
  for (const [origin, sequence] of entries) {
    const peer = peerOf(origin);
    sums[peer] = (sums[peer] ?? 0) + sequence;
  }
  return sums;
}
