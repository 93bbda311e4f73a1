import type { OriginKey } from '../../src/sum/origin.ts';
import type { ByteStore } from '../../src/support/spool.ts';
import type { Clock } from '../../src/system/clock.ts';
import { KEEP_SNAPSHOT_MS, KEPT_SNAPSHOTS, SHARE_SNAPSHOT_MS } from './constants.ts';

/** An encoded snapshot and its version vector, captured at the same instant. */
export interface EncodedSnapshot {
  readonly bytes: ByteStore;
  /** SHA-256 in hexadecimal. A large snapshot is hashed while it is written, so that hashing does not block the thread. */
  readonly hash: string;
  readonly vector: readonly (readonly [OriginKey, number])[];
}

/** A source's cache of recent snapshots, shared by receivers that join together and used to resume transfers. */
export class RecentSnapshots {
  readonly #clock: Clock;
  readonly #make: () => Promise<EncodedSnapshot>;
  /** Ordered from oldest to newest. */
  readonly #cache: { readonly snapshot: EncodedSnapshot; madeAtMs: number; cancelEviction: () => void }[] = [];
  #making: Promise<EncodedSnapshot> | null = null;
  /** Incremented by `invalidate`. */
  #generation = 0;
  #closed = false;

  constructor(clock: Clock, make: () => Promise<EncodedSnapshot>) {
    this.#clock = clock;
    this.#make = make;
  }

  /**
   * Returns the newest snapshot if it is at most `SHARE_SNAPSHOT_MS` old, or else creates one. Concurrent callers share
   * the result.
   */
  async current(): Promise<EncodedSnapshot> {
    if (this.#making !== null) return this.#making;
    const newest = this.#cache.at(-1);
    if (newest !== undefined && this.#clock.nowMs() - newest.madeAtMs <= SHARE_SNAPSHOT_MS) return newest.snapshot;
    const making = this.#createAndCache(this.#generation).finally(() => {
      if (this.#making === making) this.#making = null;
    });
    this.#making = making;
    return making;
  }

  /** Marks all cached and pending snapshots as stale. They can still be resumed, but are not offered again. */
  invalidate(): void {
    this.#generation++;
    this.#making = null;
    for (const entry of this.#cache) entry.madeAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Returns the cached snapshot with this hash and extends its lifetime, or returns null. */
  find(hash: string): EncodedSnapshot | null {
    const entry = this.#cache.find(({ snapshot }) => snapshot.hash === hash);
    if (entry === undefined) return null;
    entry.cancelEviction();
    entry.cancelEviction = this.#scheduleEviction(hash);
    return entry.snapshot;
  }

  /** Clears the cache, cancels its timers, and stops caching. */
  close(): void {
    this.#closed = true;
    for (const { cancelEviction } of this.#cache.splice(0)) cancelEviction();
  }

  async #createAndCache(generation: number): Promise<EncodedSnapshot> {
    const snapshot = await this.#make();
    const { hash } = snapshot;
    if (this.#closed) return snapshot;
    // The hash is already cached if no update was applied since the last snapshot.
    this.#drop(hash);
    if (this.#cache.length === KEPT_SNAPSHOTS) this.#drop(this.#cache[0]!.snapshot.hash);
    const madeAtMs = generation === this.#generation ? this.#clock.nowMs() : Number.NEGATIVE_INFINITY;
    this.#cache.push({ snapshot, madeAtMs, cancelEviction: this.#scheduleEviction(hash) });
    return snapshot;
  }

  #drop(hash: string): void {
    const at = this.#cache.findIndex(({ snapshot }) => snapshot.hash === hash);
    if (at >= 0) for (const { cancelEviction } of this.#cache.splice(at, 1)) cancelEviction();
  }

  /** Schedules a snapshot's eviction. Returns a function that cancels it. */
  #scheduleEviction(hash: string): () => void {
    return this.#clock.after(KEEP_SNAPSHOT_MS, () => this.#drop(hash));
  }
}
