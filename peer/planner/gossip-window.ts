import type { Clock } from '../../src/support/clock.ts';
import { MovingAverage } from '../../src/support/moving-average.ts';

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
const SMOOTHING = 0.25;

export interface GossipLoad {
  readonly peers: number;
  /** How long this peer's updates wait before they reach its subscribers. */
  readonly queuedMs: number;
  /** What this peer uploads in a round if all others publish as much as it does, and the time that it spends on steps. */
  readonly bytes: number;
  readonly computeMs: number;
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
  #last: { readonly atMs: number; readonly computeMs: number } | null = null;
  /** The time between rounds, relative to that of their steps. Forwarding, or peers that share cores, raise it. */
  readonly #dilation = new MovingAverage(SMOOTHING);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get dilation(): number {
    return this.#dilation.value ?? 1;
  }

  /** Call at the start of each round. */
  update({ peers, queuedMs, bytes, computeMs }: GossipLoad): void {
    const nowMs = this.#clock.nowMs();
    // A pause for a full link is no reason to send more.
    const isFull = queuedMs > QUEUE_MS + QUEUE_MS_PER_PEER * peers;
    if (this.#last !== null && !isFull)
      this.#dilation.add(Math.max(1, (nowMs - this.#last.atMs) / this.#last.computeMs));
    this.#last = { atMs: nowMs, computeMs };
    if (nowMs < this.#nextMs) return;
    const bytesPerSecond = (1000 * bytes) / computeMs / this.dilation;
    if (isFull) {
      this.limit = Math.max(MIN_LIMIT, DECREASE * Math.min(this.limit, bytesPerSecond));
      this.#growth = GROWTH;
    } else if (2 * bytesPerSecond >= this.limit) this.limit *= this.#growth;
    // A decrease shows only once the queue has passed.
    this.#nextMs = nowMs + INTERVAL_MS + (isFull ? queuedMs : 0);
  }
}
