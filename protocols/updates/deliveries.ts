import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import type { LogEntry, UpdateLog } from '../../src/sum/update-log.ts';
import { MAX_MERGED, MERGE_ABOVE } from './constants.ts';
import type { SourceMessage } from './messages.ts';

/** A receiver's progress through the updates of one origin. */
export interface Delivery {
  readonly origin: OriginKey;
  /**
   * The origin's index on this stream. For an origin missing from the receiver's vector, it is null until the first
   * update is sent.
   */
  number: number | null;
  /** Highest sequence number sent. */
  sent: number;
  /** Highest sequence number whose arrival was confirmed. */
  received: number;
  /** Highest sequence number acknowledged. */
  taken: number;
  /** Merging failed for the updates up to this sequence number and is not retried. */
  unmergeableTo: number;
  /** True if the log no longer holds the next update that the receiver needs. */
  isBeyondReach: boolean;
}

/** The next update to send, or a notice that the next update is no longer in the log. */
export type NextItem = { readonly delivery: Delivery; readonly entry: LogEntry } | { readonly notice: SourceMessage };

export interface DeliveriesComponents {
  readonly log: UpdateLog;
  /** Merges consecutive updates of one origin. Returns null if that is impossible or saves no bytes. */
  readonly merge: (entries: readonly LogEntry[]) => LogEntry | null;
  readonly receiver: PeerName;
  /** Returns an origin's index and count in the receiver's version vector, or null if it is not listed. */
  readonly vectorEntry: (origin: OriginKey) => { readonly number: number; readonly count: number } | null;
  /** Called when there may be something new to send. */
  readonly onPending: () => void;
}

/** Tracks what one receiver has been sent from each origin, and picks the next update to send. */
export class Deliveries {
  readonly #components: DeliveriesComponents;
  readonly #deliveries = new Map<OriginKey, Delivery>();
  /** Origins that may have unsent updates in the log, served round-robin. */
  readonly #pending = new Set<Delivery>();
  #beyondReach = 0;
  /** The update that did not fit in the previous message. It is kept because merging it again would be slow. */
  #deferred: NextItem | null = null;

  constructor(components: DeliveriesComponents) {
    this.#components = components;
  }

  /** Whether the log still holds the next update that the receiver needs from every origin. */
  get areWithinReach(): boolean {
    return this.#beyondReach === 0;
  }

  /** Returns the highest sequence number that the receiver has acknowledged for an origin. */
  taken(origin: OriginKey): number {
    return this.#deliveries.get(origin)?.taken ?? 0;
  }

  received(origin: OriginKey): number {
    return Math.max(this.taken(origin), this.#deliveries.get(origin)?.received ?? 0);
  }

  /** Marks an origin as possibly having unsent updates. */
  markPending(origin: OriginKey): void {
    this.#pending.add(this.#deliveries.get(origin) ?? this.#begin(origin));
    this.#components.onPending();
  }

  /** Call after the log has been replaced, and then call `markPending` for every origin. */
  reset(): void {
    this.#deferred = null;
  }

  /** Returns the next item to send, or null if there is none or the next update does not satisfy `fits`. */
  next(fits: (entry: LogEntry) => boolean): NextItem | null {
    const found = this.#deferred ?? this.#find();
    const isSent = found === null || 'notice' in found || fits(found.entry);
    this.#deferred = isSent ? null : found;
    return isSent ? found : null;
  }

  #find(): NextItem | null {
    for (const delivery of this.#pending) {
      this.#pending.delete(delivery);
      const { origin, sent } = delivery;
      const { floor, entries } = this.#components.log.entriesAfter(origin, sent, MAX_MERGED);
      if (sent >= floor) {
        // The gap can close again: after loading a snapshot, the source's log continues from that snapshot.
        this.#reaches(delivery, true);
        const entry = entries.length > MERGE_ABOVE ? this.#mergeOrFirst(delivery, entries) : (entries[0] ?? null);
        if (entry === null) continue;
        const isAll = entries.length < MAX_MERGED && entry.to === entries.at(-1)!.to;
        if (!isAll) this.#pending.add(delivery);
        return { delivery, entry };
      }
      if (delivery.isBeyondReach) continue;
      this.#reaches(delivery, false);
      return { notice: { kind: 'too-far-behind', origin, floor } };
    }
    return null;
  }

  #begin(origin: OriginKey): Delivery {
    const vectorEntry = this.#components.vectorEntry(origin);
    const number = vectorEntry?.number ?? null;
    const count = vectorEntry?.count ?? 0;
    const delivery: Delivery = {
      origin,
      number,
      sent: count,
      received: count,
      taken: count,
      unmergeableTo: 0,
      isBeyondReach: false,
    };
    this.#deliveries.set(origin, delivery);
    return delivery;
  }

  #reaches(delivery: Delivery, reaches: boolean): void {
    if (delivery.isBeyondReach !== reaches) return;
    delivery.isBeyondReach = !reaches;
    this.#beyondReach += reaches ? -1 : 1;
  }

  /** Merges `entries` if possible, or else returns the first. A receiver's own updates are never merged. */
  #mergeOrFirst(delivery: Delivery, entries: readonly LogEntry[]): LogEntry {
    const { origin, sent, unmergeableTo } = delivery;
    if (peerOf(origin) === this.#components.receiver || sent < unmergeableTo) return entries[0]!;
    const merged = this.#components.merge(entries);
    if (merged === null) delivery.unmergeableTo = entries.at(-1)!.to;
    return merged ?? entries[0]!;
  }
}
