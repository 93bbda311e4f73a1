import { SHARE_SNAPSHOT_MS } from '../../protocols/snapshot/constants.ts';
import { MAX_FEED_ORIGINS } from '../../protocols/updates/constants.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import type { VersionVector } from '../../src/sum/version-vector.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { Members } from '../membership/members.ts';

/**
 * The maximum total time for which one source's gaps can pause training between two snapshot adoptions. It is enough to
 * download about ten million weights over a slow link. A malicious or failing source can delay the run by this much
 * only once.
 */
export const STALE_TIMEOUT_MS = 60_000;

/** The updates that this peer lacks and that one source has dropped from its log. */
interface Gap {
  /** For each origin, the sequence number at which the source's log begins. */
  readonly floors: Map<OriginKey, number>;
  /** Whether the source must adopt this peer's snapshot, rather than the reverse. */
  theirs: boolean;
  readonly sinceMs: number;
  /** The time at which the source last reported the gap. */
  reportedMs: number;
}

/** Tracks gaps: updates that this peer lacks and that a source has applied but no longer has in its log. */
export class LogGaps {
  readonly #clock: Clock;
  readonly #gaps = new Map<PeerName, Gap>();
  /** The total duration of each source's earlier gaps. */
  readonly #earlierMs = new Map<PeerName, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Records that the log of `source` starts at `floor` for `origin`, which is beyond what this peer has received.
   * Returns true if this is the source's first gap since the last adoption.
   */
  add(source: PeerName, origin: OriginKey, floor: number): boolean {
    const isNews = !this.#gaps.has(source) && !this.#earlierMs.has(source);
    const nowMs = this.#clock.nowMs();
    const gap = this.#gaps.get(source) ?? { floors: new Map(), theirs: false, sinceMs: nowMs, reportedMs: nowMs };
    // Limit the number of origins, because a malicious source can invent them.
    if (gap.floors.size < MAX_FEED_ORIGINS || gap.floors.has(origin)) gap.floors.set(origin, floor);
    gap.reportedMs = nowMs;
    this.#gaps.set(source, gap);
    return isNews;
  }

  /** Removes the gaps that have been filled, and those of dead sources. Live sources report their own gaps. */
  drop(arrived: VersionVector, isLive: (source: PeerName) => boolean): void {
    for (const [source, { floors }] of this.#gaps) {
      for (const [origin, floor] of floors) if (arrived.get(origin) >= floor) floors.delete(origin);
      if (floors.size === 0 || !isLive(source)) this.delete(source);
    }
  }

  sources(): PeerName[] {
    return [...this.#gaps.keys()];
  }

  has(source: PeerName): boolean {
    return this.#gaps.has(source);
  }

  /** Yields the origins of the gaps that this peer must fill by adopting a snapshot. */
  *own(): Generator<OriginKey> {
    for (const { floors, theirs } of this.#gaps.values()) if (!theirs) yield* floors.keys();
  }

  /** Whether any gap is growing because its origin is still publishing. Ignores sources that have timed out. */
  areGrowing(members: Members): boolean {
    const isGrowing = (origin: OriginKey) => {
      const { live, status } = members.get(peerOf(origin)) ?? {};
      return live && status?.state === 'training' && status.origin === origin;
    };
    for (const [source, { floors, theirs }] of this.#gaps) {
      if (theirs || this.#totalMs(source) >= STALE_TIMEOUT_MS) continue;
      if ([...floors.keys()].some(isGrowing)) return true;
    }
    return false;
  }

  /** Whether a source with the version vector `vector` still has any of the updates in its gap. */
  isIn(source: PeerName, vector: VersionVector, arrived: VersionVector): boolean {
    const floors = this.#gaps.get(source)?.floors ?? new Map();
    return [...floors.keys()].some((origin) => vector.get(origin) > arrived.get(origin));
  }

  /**
   * Whether `vector` belongs to a cached snapshot that predates the source's latest gap report. Once that cache has
   * expired, a vector below the gap means that the source itself has dropped updates.
   */
  isOlder(source: PeerName, vector: VersionVector): boolean {
    const gap = this.#gaps.get(source);
    if (gap === undefined || this.#clock.nowMs() - gap.reportedMs > SHARE_SNAPSHOT_MS) return false;
    return [...gap.floors].some(([origin, floor]) => vector.get(origin) < floor);
  }

  /** Records which side must adopt a snapshot: the source if `theirs` is true, and this peer otherwise. */
  settle(source: PeerName, theirs: boolean): void {
    const gap = this.#gaps.get(source);
    if (gap !== undefined) gap.theirs = theirs;
  }

  delete(source: PeerName): void {
    this.#earlierMs.set(source, this.#totalMs(source));
    this.#gaps.delete(source);
  }

  /** Removes all gaps. Call it after adopting a snapshot. */
  clear(): void {
    this.#gaps.clear();
    this.#earlierMs.clear();
  }

  /** Returns the total duration of a source's current and earlier gaps. */
  #totalMs(source: PeerName): number {
    const nowMs = this.#clock.nowMs();
    return (this.#earlierMs.get(source) ?? 0) + nowMs - (this.#gaps.get(source)?.sinceMs ?? nowMs);
  }
}
