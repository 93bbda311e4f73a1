import type { VirtualPeer } from '../../runner/simulator/virtual-peer.ts';
import { spread } from '../../runner/summary/summary.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';

/** How often to check whether all peers have the tracked update. */
const LOOK_MS = 50;

/** Measures how long updates take to reach every peer of a simulation, tracking one update at a time. */
export class SpreadWatch {
  readonly #published = new Map<OriginKey, number>();
  #watched: { readonly origin: OriginKey; readonly sequence: number; readonly sinceMs: number } | null = null;
  readonly #tookMs: number[] = [];
  #clock: Clock | null = null;

  accompany(peers: readonly VirtualPeer[], clock: Clock): void {
    this.#clock = clock;
    const look = () => {
      this.#look(peers, clock.nowMs());
      clock.after(LOOK_MS, look);
    };
    look();
  }

  published(origin: OriginKey): void {
    const sequence = (this.#published.get(origin) ?? 0) + 1;
    this.#published.set(origin, sequence);
    this.#watched ??= { origin, sequence, sinceMs: this.#clock!.nowMs() };
  }

  /** The median time to reach all peers, or NaN if no tracked update did. */
  medianMs(): number {
    return spread(this.#tookMs)?.median ?? Number.NaN;
  }

  #look(peers: readonly VirtualPeer[], nowMs: number): void {
    if (this.#watched === null) return;
    const { origin, sequence, sinceMs } = this.#watched;
    if (!peers.every(({ taken }) => taken.get(origin) >= sequence)) return;
    this.#tookMs.push(nowMs - sinceMs);
    this.#watched = null;
  }
}
