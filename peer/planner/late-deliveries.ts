/**
 * A measurement needs at least this many late deliveries. Together they must also keep the link busy for at least
 * `MIN_BUSY_MS`, and for `MIN_NOISE_MULTIPLE` times the timing noise.
 */
const MIN_DELIVERIES = 3;
const MIN_NOISE_MULTIPLE = 4;
const MIN_BUSY_MS = 250;
/**
 * If the same delay is measured this many more times, it counts as latency instead of queuing. The delay of a queue has
 * any given value only twice: once while the queue fills, and once while it drains.
 */
const MIN_REPEATS = 3;
/**
 * If all late rounds were smaller than the estimate allowed, a measurement needs this many times as many deliveries and
 * as much busy time. A small round is more likely to be delayed by a busy CPU than by the link.
 */
const APP_LIMITED_FACTOR = 8;

export interface LateDelivery {
  readonly bytes: number;
  /** The time since the previous delivery, excluding any time in which the link was idle. */
  readonly busyMs: number;
  /** The time that the delivery took beyond the latency. */
  readonly transferMs: number;
  /** Whether the sender had less to send than the bandwidth estimate allowed. */
  readonly isAppLimited: boolean;
}

/** The conclusion from a series of late deliveries: the bandwidth in bytes per ms, and any rise in latency. */
export interface Verdict {
  readonly bandwidth: number;
  readonly addedLatencyMs: number;
}

/** Measures the throughput of a link over consecutive deliveries that have all taken longer than expected. */
export class LateDeliveries {
  #deliveries: LateDelivery[] = [];
  /**
   * Set when a measurement lowers the bandwidth estimate. Holds the previous estimate, and the shortest transfer time
   * in that measurement.
   */
  #lowered: { readonly bandwidth: number; readonly transferMs: number; repeats: number } | null = null;

  /** Call after a delivery that was on time. */
  clear(): void {
    this.#deliveries = [];
    this.#lowered = null;
  }

  /** Records a late delivery. Returns null until there are enough deliveries for a measurement. */
  add(delivery: LateDelivery, bandwidth: number, noiseMs: number): Verdict | null {
    this.#deliveries.push(delivery);
    // Ignore the delivery with the longest `busyMs`. A paused receiver delays only one delivery, whereas a slow link
    // delays every delivery.
    const counted = this.#deliveries.toSorted((a, b) => b.busyMs - a.busyMs).slice(1);
    const busyMs = counted.reduce((sum, each) => sum + each.busyMs, 0);
    const evidence = Math.min(
      this.#deliveries.length / MIN_DELIVERIES,
      busyMs / Math.max(MIN_BUSY_MS, MIN_NOISE_MULTIPLE * noiseMs),
    );
    if (evidence < (this.#deliveries.every(({ isAppLimited }) => isAppLimited) ? APP_LIMITED_FACTOR : 1)) return null;
    const throughput = counted.reduce((sum, each) => sum + each.bytes, 0) / busyMs;
    const transferMs = Math.min(...this.#deliveries.map((each) => each.transferMs));
    const lowered = this.#lowered;
    this.clear();
    // If the delay stays the same after the load has been halved, its cause is a higher latency and not a queue.
    if (lowered !== null && Math.abs(transferMs - lowered.transferMs) <= noiseMs) {
      if (++lowered.repeats >= MIN_REPEATS && 2 * throughput < lowered.bandwidth)
        return { bandwidth: lowered.bandwidth, addedLatencyMs: transferMs };
      this.#lowered = lowered;
    } else if (throughput < bandwidth) this.#lowered = { bandwidth, transferMs, repeats: 0 };
    return { bandwidth: Math.min(bandwidth, throughput), addedLatencyMs: 0 };
  }
}
