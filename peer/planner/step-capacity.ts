import type { LinkEstimate } from './link-estimate.ts';

/** The queuing delay of a full link, in steps. One step of it is the update's own transfer. */
const TARGET_STEPS = 1.5;
/** A shorter delay cannot be told from the jitter of a busy machine. */
const MIN_TARGET_MS = 20;
/** The relative change per round trip, before and after the first queue. */
const GAIN = { startup: 0.6, steady: 0.15 };

/**
 * The bytes that the link carries to each receiver during a step, for a baseline that sends after every step. Such a sender
 * always has updates in flight, so it measures the link by their queuing delay, as LEDBAT does (RFC 6817).
 */
export class StepCapacity {
  #bytes: number | null = null;
  #gain = GAIN.startup;

  /**
   * Call once per step.
   *
   * @param maxBytes The size of the largest update.
   */
  next(
    { latencyMs, uplinkQueuedMs: queuedMs, maxRoundBytes, bandwidth }: LinkEstimate,
    stepMs: number,
    maxBytes: number,
  ): number {
    // Until the first receipt, the latency is unknown.
    if (this.#bytes === null || bandwidth === Number.POSITIVE_INFINITY) {
      this.#bytes = maxRoundBytes;
      return maxRoundBytes;
    }
    const targetMs = Math.max(MIN_TARGET_MS, TARGET_STEPS * stepMs);
    if (queuedMs > targetMs / 2) this.#gain = GAIN.steady;
    const headroom = Math.max(-1, 1 - queuedMs / targetMs);
    const roundTrips = stepMs / (stepMs + latencyMs);
    this.#bytes = Math.max(1, Math.min(maxBytes, this.#bytes * Math.exp(this.#gain * headroom * roundTrips)));
    return this.#bytes;
  }
}
