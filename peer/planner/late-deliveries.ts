/** A measurement takes at least this many deliveries, which keep the link busy for far longer than the noise. */
const MIN_DELIVERIES = 3;
const MIN_NOISE_MULTIPLE = 4;
const MIN_BUSY_MS = 250;
/** A queue that rises and drains passes the same delay twice, but does not stay there for this many measurements. */
const MIN_REPEATS = 3;
/** A busy processor delays small updates as much as large ones, so they need this many times as much evidence. */
const APP_LIMITED_FACTOR = 8;

export interface LateDelivery {
  readonly bytes: number;
  /** The time since the previous delivery, less any in which the link had nothing to carry. */
  readonly busyMs: number;
  /** The time that the delivery took beyond the latency. */
  readonly transferMs: number;
  /** Whether the sender had less to send than the estimate allowed. */
  readonly isAppLimited: boolean;
}

/** What a series of late deliveries says about the link. */
export interface Verdict {
  readonly bandwidth: number;
  readonly addedLatencyMs: number;
}

/** Measures the throughput of a link over consecutive deliveries that have all taken longer than expected. */
export class LateDeliveries {
  #deliveries: LateDelivery[] = [];
  /** Set after a measurement that has lowered the estimate, with the estimate and the shortest transfer before it. */
  #lowered: { readonly bandwidth: number; readonly transferMs: number; repeats: number } | null = null;

  /** Call after a delivery that was on time. */
  clear(): void {
    this.#deliveries = [];
    this.#lowered = null;
  }

  /** Returns null until the deliveries suffice for a measurement. */
  add(delivery: LateDelivery, bandwidth: number, noiseMs: number): Verdict | null {
    this.#deliveries.push(delivery);
    // A paused receiver delays one delivery, and then confirms the others at once. A slow link delays each of them.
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
    // A delay that stays the same under half of the load is not a queue.
    if (lowered !== null && Math.abs(transferMs - lowered.transferMs) <= noiseMs) {
      if (++lowered.repeats >= MIN_REPEATS && 2 * throughput < lowered.bandwidth)
        return { bandwidth: lowered.bandwidth, addedLatencyMs: transferMs };
      this.#lowered = lowered;
    } else if (throughput < bandwidth) this.#lowered = { bandwidth, transferMs, repeats: 0 };
    return { bandwidth: Math.min(bandwidth, throughput), addedLatencyMs: 0 };
  }
}
