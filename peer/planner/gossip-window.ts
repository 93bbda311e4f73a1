import { MovingAverage } from '../../src/support/moving-average.ts';
import type { Clock } from '../../src/system/clock.ts';
import { ROUND_OVERHEAD_BYTES } from './round-plan.ts';

/** Updates may use this fraction of the limit, because some peers relay more than the average. */
export const GOSSIP_SHARE = 0.75;
/** The initial rate limit in bytes per second, which is a quarter of a 1 Mbit/s uplink. */
const FIRST_LIMIT = 32_000;
/**
 * The cap on the initial rate limit (10 Mbit/s). If the budget is above `FIRST_LIMIT`, the rate limit starts at the
 * budget, up to this cap, because the link can probably carry the budget.
 */
const MAX_FIRST_LIMIT = 1_250_000;
const MIN_LIMIT = 1_000;
/** The minimum time between changes of the rate limit, once slow start has ended. */
const INTERVAL_MS = 1_000;
/**
 * In slow start, the rate limit doubles every `SLOW_START_MS + SLOW_START_DELIVERIES * queuedMs` milliseconds. Slow
 * start ends at the first congestion.
 */
const SLOW_START_MS = 50;
const SLOW_START_DELIVERIES = 4;
/**
 * The longest duration of a round in slow start. The rate limit changes only between rounds, so long rounds would delay
 * its growth.
 */
const SLOW_START_ROUND_MS = 100;
/** A round in slow start lasts at least as long as it takes to send this many times the round's header bytes. */
const HEADER_MULTIPLE = 3;
/**
 * The uplink counts as congested if `queuedMs > QUEUE_MS + QUEUE_MS_PER_PEER * peers`. Without congestion, the batching
 * of updates causes a delay of less than half of this threshold.
 */
const QUEUE_MS = 600;
const QUEUE_MS_PER_PEER = 4;
/** After slow start, the limit grows by this factor per interval. */
const GROWTH = 1.15;
/** Congestion lowers the limit to this fraction of the measured throughput. */
const DECREASE = 0.8;
/** One adjustment changes the limit by at most this factor, because a busy CPU can look like a very slow link. */
const MAX_CHANGE = 2;
const SMOOTHING = 0.25;

export interface GossipLoad {
  readonly peers: number;
  /** How long this peer's updates wait before they reach its subscribers. */
  readonly queuedMs: number;
  /** The bytes that this peer uploads per round, assuming that all peers publish as much as it does. */
  readonly bytes: number;
  readonly computeMs: number;
  /** The cumulative size of the updates that this peer has received. */
  readonly arrivedBytes: number;
}

/**
 * Congestion control for gossip. Raises the upload rate limit while updates do not queue, and lowers it when they do.
 * In gossip, a peer also passes on the updates of all other peers, so the delivery times of its own updates say little
 * about its total load.
 */
export class GossipWindow {
  /** The limit on the total upload rate, including relayed updates, in bytes per second. */
  limit: number;
  readonly #clock: Clock;
  readonly #budget: number;
  #isStarting = true;
  #nextMs = 0;
  #changed = { atMs: 0, arrivedBytes: 0 };
  #last: { readonly atMs: number; readonly computeMs: number } | null = null;
  /**
   * A round's wall-clock time divided by its compute time. The ratio rises when this peer relays updates or shares CPU
   * cores with other peers.
   */
  readonly #dilation = new MovingAverage(SMOOTHING);

  constructor(clock: Clock, budget: number | null) {
    this.#clock = clock;
    this.#budget = budget ?? Number.POSITIVE_INFINITY;
    this.limit = Math.max(FIRST_LIMIT, Math.min(MAX_FIRST_LIMIT, budget ?? 0));
  }

  /** Returns the maximum round duration while slow start is still ramping up, and otherwise undefined. */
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
    // Do not update `#dilation` while the uplink is congested. Congestion lengthens the round and would raise the
    // dilation. The planner multiplies its send rate by the dilation, so it would send even more.
    const isFull = queuedMs > QUEUE_MS + QUEUE_MS_PER_PEER * peers;
    if (this.#last !== null && !isFull)
      this.#dilation.add(Math.max(1, (nowMs - this.#last.atMs) / this.#last.computeMs));
    this.#last = { atMs: nowMs, computeMs };
    if (nowMs < this.#nextMs) return;
    const bytesPerSecond = (1000 * bytes) / computeMs / this.dilation;
    const elapsedMs = nowMs - this.#changed.atMs;
    if (isFull) {
      // `achieved` is the rate at which updates have arrived. Under congestion, it measures the capacity of the links,
      // regardless of the limit.
      const achieved = (1000 * (arrivedBytes - this.#changed.arrivedBytes)) / elapsedMs;
      this.limit = Math.max(MIN_LIMIT, this.limit / MAX_CHANGE, Math.min(this.limit, DECREASE * achieved));
      this.#isStarting = false;
    } else if (2 * bytesPerSecond >= this.limit) {
      // After slow start, grow the limit by `GROWTH` per `INTERVAL_MS` rather than per round. A low limit makes rounds
      // long, so growth per round would recover too slowly.
      this.limit *= this.#isStarting ? MAX_CHANGE : Math.min(MAX_CHANGE, GROWTH ** (elapsedMs / INTERVAL_MS));
    }
    this.#changed = { atMs: nowMs, arrivedBytes };
    // A lower limit takes effect only after the queue has drained, so postpone the next change by the queuing delay.
    const intervalMs = INTERVAL_MS + (isFull ? queuedMs : 0);
    this.#nextMs = nowMs + (this.#isStarting ? SLOW_START_MS + SLOW_START_DELIVERIES * queuedMs : intervalMs);
  }
}
