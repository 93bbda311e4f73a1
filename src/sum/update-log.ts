import type { OriginKey } from './origin.ts';

/** A published update in its wire encoding. The bytes are immutable. */
export interface LogEntry {
  readonly origin: OriginKey;
  /** The entry covers the sequence numbers in `(from, to]`. */
  readonly from: number;
  readonly to: number;
  readonly bytes: Uint8Array;
}

/** Estimated memory per entry in addition to its payload. The measured value is 717 bytes with 770-byte frames. */
export const ENTRY_OVERHEAD_BYTES = 768;

interface OriginLog {
  /** Consecutive entries in sequence order. */
  entries: LogEntry[];
  /** Highest evicted sequence number. The log cannot serve a peer that is further behind than this. */
  floor: number;
  /** Sequence number of the last entry, or `floor` if there are no entries. */
  end: number;
}

/** The result of looking up one origin's updates after a given sequence number. */
export interface LogSlice {
  /** The log cannot serve a request that starts below this sequence number. */
  readonly floor: number;
  /** Consecutive entries starting at the requested sequence number. Empty if the log has none to send. */
  readonly entries: readonly LogEntry[];
}

const NOTHING: LogSlice = { floor: 0, entries: [] };

/**
 * The most recent updates from all origins, kept so that they can be served to other peers even after their publisher
 * has left. Memory use is bounded, and entries are evicted in order of arrival.
 */
export class UpdateLog {
  readonly maxBytes: number;
  readonly #origins = new Map<OriginKey, OriginLog>();
  /** The eviction queue, with one item per entry in order of arrival. Its head is at index `#oldest`. */
  #arrivals: OriginLog[] = [];
  #oldest = 0;
  #bytes = 0;
  /** Number of origins that have at least one entry. */
  #held = 0;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Number of origins that have at least one entry in the log. */
  get heldOrigins(): number {
    return this.#held;
  }

  origins(): IterableIterator<OriginKey> {
    return this.#origins.keys();
  }

  /**
   * Appends an update that is next in its origin's sequence according to the caller's version vector. If it does not
   * follow the last entry, because the caller has adopted a snapshot, that origin's log restarts at `entry.from`.
   */
  append(entry: LogEntry): void {
    let log = this.#origins.get(entry.origin);
    if (log === undefined) {
      log = { entries: [], floor: entry.from, end: entry.from };
      this.#origins.set(entry.origin, log);
    }
    if (entry.from !== log.end) this.#startAt(log, entry.from);
    log.end = entry.to;
    if (log.entries.push(entry) === 1) this.#held++;
    this.#arrivals.push(log);
    this.#bytes += footprint(entry);
    while (this.#bytes > this.maxBytes) this.#evictOldest();
  }

  /**
   * Drops an origin's entries after the sequence number `above`, including a merged entry that spans it. Call this when
   * adopting a snapshot has moved the version vector backward.
   */
  forget(origin: OriginKey, above: number): void {
    const log = this.#origins.get(origin);
    if (log === undefined) return;
    const first = log.entries.findIndex(({ to }) => to > above);
    if (first >= 0) this.#remove(log, first);
    log.floor = Math.min(log.floor, above);
    log.end = log.entries.at(-1)?.to ?? log.floor;
  }

  /**
   * Restarts an origin's log at sequence number `at`, unless it already ends there. Call this when the version vector
   * has jumped, as it does after a snapshot. Requests for earlier updates can no longer be served.
   */
  restart(origin: OriginKey, at: number): void {
    const log = this.#origins.getOrInsert(origin, { entries: [], floor: at, end: at });
    if (log.end !== at) this.#startAt(log, at);
  }

  /** Evicts all of an origin's entries, so that a request for them needs a snapshot. */
  evict(origin: OriginKey): void {
    const log = this.#origins.get(origin);
    if (log !== undefined) this.#startAt(log, log.end);
  }

  /** Drops an origin altogether. */
  delete(origin: OriginKey): void {
    this.forget(origin, 0);
    this.#origins.delete(origin);
  }

  /** Returns the highest sequence number of an origin that is no longer in the log, or 0 if none is missing. */
  floor(origin: OriginKey): number {
    return this.#origins.get(origin)?.floor ?? 0;
  }

  /** Returns the entry that starts at `from`, or null if it has not arrived or has been evicted. */
  entryFrom(origin: OriginKey, from: number): LogEntry | null {
    const entries = this.#origins.get(origin)?.entries;
    if (entries === undefined) return null;
    const entry = entries[firstIndex(entries, (each) => each.from >= from)];
    return entry?.from === from ? entry : null;
  }

  /**
   * Returns up to `limit` entries after `from`. A merged entry that spans `from` cannot be split, so it is not served.
   */
  entriesAfter(origin: OriginKey, from: number, limit: number): LogSlice {
    const log = this.#origins.get(origin);
    if (log === undefined) return NOTHING;
    const { entries, floor, end } = log;
    if (end <= from || entries.length === 0) return { floor, entries: [] };
    // Fast path: usually exactly one new entry has arrived.
    const last = entries.at(-1)!;
    if (last.from === from) return { floor, entries: [last] };
    const first = firstIndex(entries, ({ to }) => to > from);
    const entry = entries[first]!;
    if (entry.from < from) return { floor: entry.to, entries: [] };
    return { floor, entries: entry.from === from ? entries.slice(first, first + limit) : [] };
  }

  #startAt(log: OriginLog, at: number): void {
    this.#remove(log, 0);
    log.floor = at;
    log.end = at;
  }

  /** Removes an origin's entries from index `first` on, along with their items in the eviction queue. */
  #remove(log: OriginLog, first: number): void {
    const removed = log.entries.splice(first);
    if (first === 0 && removed.length > 0) this.#held--;
    for (const entry of removed) this.#bytes -= footprint(entry);
    let place = 0;
    this.#arrivals = this.#arrivals.slice(this.#oldest).filter((arrival) => arrival !== log || place++ < first);
    this.#oldest = 0;
  }

  #evictOldest(): void {
    const log = this.#arrivals[this.#oldest++]!;
    const entry = log.entries.shift()!;
    if (log.entries.length === 0) this.#held--;
    log.floor = entry.to;
    this.#bytes -= footprint(entry);
    if (this.#oldest > 1024 && this.#oldest * 2 > this.#arrivals.length) {
      this.#arrivals = this.#arrivals.slice(this.#oldest);
      this.#oldest = 0;
    }
  }
}

/** Binary search for the index of the first entry that satisfies `isBeyond`, which must be monotonic. */
function firstIndex(entries: readonly LogEntry[], isBeyond: (entry: LogEntry) => boolean): number {
  let low = 0;
  let high = entries.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isBeyond(entries[middle]!)) high = middle;
    else low = middle + 1;
  }
  return low;
}

function footprint({ bytes }: LogEntry): number {
  return bytes.length + ENTRY_OVERHEAD_BYTES;
}
