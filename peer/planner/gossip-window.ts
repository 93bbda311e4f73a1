import type { Clock } from '../../src/support/clock.ts';
import { MovingAverage } from '../../src/support/moving-average.ts';
import { ROUND_OVERHEAD_BYTES } from './round-plan.ts';

/** The first limit, in bytes per second. It is a quarter of an uplink of 1 Mbit/s. */
const FIRST_LIMIT = 32_000;
/** A budget suggests that the link carries it, so it replaces the first limit, up to 10 Mbit/s. */
const MAX_FIRST_LIMIT = 1_250_000;
const MIN_LIMIT = 1_000;
/** The limit changes at most this often. Until the first queue, it doubles after this time plus a few deliveries. */
const INTERVAL_MS = 1_000;
const SLOW_START_MS = 50;
const SLOW_START_DELIVERIES = 4;
/** The limit changes only between rounds, so until the first queue they last at most this long. */
const SLOW_START_ROUND_MS = 100;
/** They last longer if their updates would otherwise be less than this multiple of their headers. */
const HEADER_MULTIPLE = 3;
/** A longer queue means that the uplink is full. Batching alone delays an update by less than half of it. */
const QUEUE_MS = 600;
const QUEUE_MS_PER_PEER = 4;
/** The growth per interval after the first queue, and the fraction of the achieved rate to which a queue lowers the limit. */
const GROWTH = 1.15;
const DECREASE = 0.8;
/** The limit changes by at most this factor at a time. A busy processor also makes a queue, during which little arrives. */
const MAX_CHANGE = 2;
const SMOOTHING = 0.25;

export interface GossipLoad {
  readonly peers: number;
  /** How long this peer's updates wait before they reach its subscribers. */
  readonly queuedMs: number;
  /** What this peer uploads in a round if all others publish as much as it does, and the time that it spends on steps. */
  readonly bytes: number;
  readonly computeMs: number;
  /** The total size of all updates that have arrived. */
  readonly arrivedBytes: number;
}

/**
 * Congestion control for gossip, where a peer uploads the updates of all others. A burst of its own says little about
 * that load, so the limit on it rises while there is no queue, and falls when there is one.
 */
export class GossipWindow {
  /** The limit on the load, in bytes per second. */
  limit: number;
  readonly #clock: Clock;
  readonly #budget: number;
  #isStarting = true;
  #nextMs = 0;
  #changed = { atMs: 0, arrivedBytes: 0 };
  #last: { readonly atMs: number; readonly computeMs: number } | null = null;
  /** The time between rounds, relative to that of their steps. Forwarding, or peers that share cores, raise it. */
  readonly #dilation = new MovingAverage(SMOOTHING);

  constructor(clock: Clock, budget: number | null) {
    this.#clock = clock;
    this.#budget = budget ?? Number.POSITIVE_INFINITY;
    this.limit = Math.max(FIRST_LIMIT, Math.min(MAX_FIRST_LIMIT, budget ?? 0));
  }

  /** Returns how long a round may last while the limit is still a low guess. The limit has to cover the headers. */
  maxRoundMs(peers: number): number | undefined {
    if (!this.#isStarting || this.limit >= Math.min(this.#budget, MAX_FIRST_LIMIT)) return undefined;
    return Math.max(SLOW_START_ROUND_MS, (1000 * HEADER_MULTIPLE * peers * ROUND_OVERHEAD_BYTES) / this.limit);
  }

  get dilation(): number {
    return this.#dilation.value ?? 1;
  }

  /** Call at the start of each round. */
  update({ peers, queuedMs, bytes, computeMs, arrivedBytes }: GossipLoad): void {
    const nowMs = this.#clock.nowMs();
    // A pause for a full link is no reason to send more.
    const isFull = queuedMs > QUEUE_MS + QUEUE_MS_PER_PEER * peers;
    if (this.#last !== null && !isFull)
      this.#dilation.add(Math.max(1, (nowMs - this.#last.atMs) / this.#last.computeMs));
    this.#last = { atMs: nowMs, computeMs };
    if (nowMs < this.#nextMs) return;
    const bytesPerSecond = (1000 * bytes) / computeMs / this.dilation;
    const elapsedMs = nowMs - this.#changed.atMs;
    if (isFull) {
      // While the links are full, updates arrive as fast as they carry them, however far the limit has fallen.
      const achieved = (1000 * (arrivedBytes - this.#changed.arrivedBytes)) / elapsedMs;
      this.limit = Math.max(MIN_LIMIT, this.limit / MAX_CHANGE, Math.min(this.limit, DECREASE * achieved));
      this.#isStarting = false;
    } else if (2 * bytesPerSecond >= this.limit) {
      // A low limit makes rounds long, so growth per round would keep it low.
      this.limit *= this.#isStarting ? MAX_CHANGE : Math.min(MAX_CHANGE, GROWTH ** (elapsedMs / INTERVAL_MS));
    }
    this.#changed = { atMs: nowMs, arrivedBytes };
    // A decrease shows only once the queue has passed.
    const intervalMs = INTERVAL_MS + (isFull ? queuedMs : 0);
    this.#nextMs = nowMs + (this.#isStarting ? SLOW_START_MS + SLOW_START_DELIVERIES * queuedMs : intervalMs);
  }
}
