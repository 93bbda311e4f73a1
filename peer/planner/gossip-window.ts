import type { Clock } from '../../src/support/clock.ts';

/** The first limit, in bytes per second. It is a quarter of the slowest uplink that is worth training on. */
const FIRST_LIMIT = 32_000;
const MIN_LIMIT = 1_000;
/** The limit changes at most this often, because updates take several hops until their load shows. */
const INTERVAL_MS = 1_000;
/** A longer queue means that the uplink is full. Batching alone delays an update by less than half of it. */
const QUEUE_MS = 600;
const QUEUE_MS_PER_PEER = 4;
/** The growth per interval before the first queue and after it, and the decrease at a queue. */
const SLOW_START = 1.5;
const GROWTH = 1.05;
const DECREASE = 0.6;

export interface GossipLoad {
  readonly peers: number;
  /** How long this peer's updates wait before they reach its subscribers. */
  readonly queuedMs: number;
  /** The bytes per second that this peer would upload if all others published as much as it does. */
  readonly bytesPerSecond: number;
}

/**
 * Congestion control for gossip, where a peer uploads the updates of all others. A burst of its own says little about
 * that load, so the limit on it rises while there is no queue, and falls when there is one.
 */
export class GossipWindow {
  /** The limit on the load, in bytes per second. */
  limit = FIRST_LIMIT;
  readonly #clock: Clock;
  #growth = SLOW_START;
  #nextMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  update({ peers, queuedMs, bytesPerSecond }: GossipLoad): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs < this.#nextMs) return;
    const isFull = queuedMs > QUEUE_MS + QUEUE_MS_PER_PEER * peers;
    if (isFull) {
      this.limit = Math.max(MIN_LIMIT, DECREASE * Math.min(this.limit, bytesPerSecond));
      this.#growth = GROWTH;
    } else if (2 * bytesPerSecond >= this.limit) this.limit *= this.#growth;
    // A decrease shows only once the queue has passed.
    this.#nextMs = nowMs + INTERVAL_MS + (isFull ? queuedMs : 0);
  }
}
