/** A measurement needs this many deliveries, and they must keep the link busy for far longer than the timing noise. */
const MIN_DELIVERIES = 3;
const MIN_NOISE_MULTIPLE = 4;
const MIN_BUSY_MS = 250;
/** A delay measured this many times counts as latency. A queue passes a given delay only twice: filling and draining. */
const MIN_REPEATS = 3;
/** Small rounds need this many times the evidence, because a busy CPU is more likely to be what delayed them. */
const APP_LIMITED_FACTOR = 8;

export interface LateDelivery {
  readonly bytes: number;
  /** The time since the previous delivery, excluding any time in which the link was idle. */
  readonly busyMs: number;
  /** The time that the delivery took beyond the latency. */
  readonly transferMs: number;
  /** Whether the sender had less to send than the estimate allowed. */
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
  /** Set when a measurement lowers the estimate. Holds the previous estimate and the shortest transfer time. */
  #lowered: { readonly bandwidth: number; readonly transferMs: number; repeats: number } | null = null;

  /** Call after a delivery that was on time. */
  clear(): void {
    this.#deliveries = [];
    this.#lowered = null;
  }

  /** Records a late delivery. Returns null until there are enough deliveries for a measurement. */
  add(delivery: LateDelivery, bandwidth: number, noiseMs: number): Verdict | null {
    this.#deliveries.push(delivery);
    // Drop the longest gap: a paused receiver delays only one delivery, whereas a slow link delays all of them.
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
    // If the delay stays the same at half the load, it is not a queue: the latency has risen.
    if (lowered !== null && Math.abs(transferMs - lowered.transferMs) <= noiseMs) {
      if (++lowered.repeats >= MIN_REPEATS && 2 * throughput < lowered.bandwidth)
        return { bandwidth: lowered.bandwidth, addedLatencyMs: transferMs };
      this.#lowered = lowered;
    } else if (throughput < bandwidth) this.#lowered = { bandwidth, transferMs, repeats: 0 };
    return { bandwidth: Math.min(bandwidth, throughput), addedLatencyMs: 0 };
  }
}
