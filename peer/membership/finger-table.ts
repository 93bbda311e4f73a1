import { ringDistance, ringPosition } from '../../protocols/updates/scope.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { Members } from './members.ts';

/**
 * Interval at which one gossip neighbor (a finger, in Chord's terms) is replaced. With six neighbors, each lasts a
 * minute.
 */
const ROTATION_MS = 10_000;
/** In a large swarm, the interval is this much per peer, because each new subscription sends a full version vector. */
const ROTATION_MS_PER_PEER = 20;
const MAX_ROTATION_MS = 20_000;

/** Returns the rotation interval. It is the same for all peers of a run, so they rotate together. */
export function rotationIntervalMs(plannedPeers: number): number {
  return Math.max(ROTATION_MS, Math.min(MAX_ROTATION_MS, ROTATION_MS_PER_PEER * plannedPeers));
}

/** Sorts names by their clockwise distance from a ring position. */
export function sortClockwise(place: number, names: readonly PeerName[]): PeerName[] {
  const ahead = names.map((name) => ({ name, steps: ringDistance(place, ringPosition(name)) }));
  return ahead.sort((a, b) => a.steps - b.steps || (a.name < b.name ? -1 : 1)).map(({ name }) => name);
}

/**
 * Splits a list into at most `count` buckets of geometrically growing size. With one neighbor per bucket, each hop at
 * least halves the distance to any peer. These are Chord's fingers (Stoica et al., SIGCOMM 2001), chosen by rank.
 */
export function geometricBuckets<T>(list: readonly T[], count: number): T[][] {
  const classes: T[][] = [];
  for (let first = 0, i = 1; first < list.length; i++) {
    const end = i >= count ? list.length : Math.max(first + 1, Math.floor(list.length ** ((i - 1) / (count - 1))));
    classes.push(list.slice(first, end));
    first = end;
  }
  return classes;
}

/**
 * Chooses a peer's gossip neighbors, one per distance bucket. All peers pick the same rank within a bucket at the same
 * time, so the relay load is even. With random picks, some peers would relay twice the mean and others almost nothing.
 */
export class FingerTable {
  readonly self: PeerName;
  readonly #clock: Clock;
  readonly #members: Members;
  readonly #count: number;
  readonly #turnMs: number;
  #cache: { readonly key: string; readonly classes: PeerName[][] } = { key: '', classes: [] };

  /**
   * @param init.count number of buckets, which is also the number of neighbors to subscribe to
   * @param init.planned planned number of peers
   */
  constructor(
    { clock, members }: { clock: Clock; members: Members },
    { self, count, planned }: { self: string; count: number; planned: number },
  ) {
    this.self = self;
    this.#clock = clock;
    this.#members = members;
    this.#count = count;
    this.#turnMs = rotationIntervalMs(planned);
  }

  /**
   * Returns the live peers in distance buckets, nearest first. Each bucket starts with its currently preferred peer.
   */
  buckets(): readonly (readonly PeerName[])[] {
    const turn = Math.floor(this.#clock.nowMs() / this.#turnMs);
    const key = `${turn} ${this.#members.generation}`;
    if (this.#cache.key !== key) this.#cache = { key, classes: this.#make(turn) };
    return this.#cache.classes;
  }

  #make(turn: number): PeerName[][] {
    const live = sortClockwise(ringPosition(this.self), this.#members.liveNames());
    return geometricBuckets(live, this.#count).map((names, index) => {
      const first = ringPosition(`${index} ${Math.floor((turn + index) / this.#count)}`) % names.length;
      return [...names.slice(first), ...names.slice(0, first)];
    });
  }
}
