/**
 * A measurement needs at least `MIN_DELIVERIES` late deliveries. Their total busy time must also be at least
 * `max(MIN_BUSY_MS, MIN_NOISE_MULTIPLE * noiseMs)`.
 */
const MIN_DELIVERIES = 3;
const MIN_NOISE_MULTIPLE = 4;
const MIN_BUSY_MS = 250;
/**
 * A delay counts as latency instead of queuing once this many further measurements have found the same delay. A queue
 * would produce a given delay only twice: once while it fills, and once while it drains.
 */
const MIN_REPEATS = 3;
/**
 * If every late delivery is `isAppLimited`, a measurement needs this many times the usual deliveries and busy time.
 * Such rounds are small, so a busy CPU is a more likely cause of their delay than the link.
 */
const APP_LIMITED_FACTOR = 8;

export interface LateDelivery {
  readonly bytes: number;
  /** The time since the previous delivery, excluding any time in which the link was idle. */
  readonly busyMs: number;
  /** The delivery time minus the latency. */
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
   * Set when a measurement lowers the bandwidth estimate. `bandwidth` is the estimate before that measurement, and
   * `transferMs` is the measurement's shortest transfer time. `repeats` counts the later measurements that have found
   * the same transfer time.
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
    // If the delay repeats although the throughput has fallen below half of the earlier estimate, the cause is a higher
    // latency and not a queue. In that case, restore the earlier estimate.
    if (lowered !== null && Math.abs(transferMs - lowered.transferMs) <= noiseMs) {
      if (++lowered.repeats >= MIN_REPEATS && 2 * throughput < lowered.bandwidth)
        return { bandwidth: lowered.bandwidth, addedLatencyMs: transferMs };
      this.#lowered = lowered;
    } else if (throughput < bandwidth) this.#lowered = { bandwidth, transferMs, repeats: 0 };
    return { bandwidth: Math.min(bandwidth, throughput), addedLatencyMs: 0 };
  }
}
