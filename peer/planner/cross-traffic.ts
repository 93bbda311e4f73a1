/** A saturated link that delivers less than this fraction of its capacity carries other traffic too. */
const SHARED_BELOW = 0.85;
/** The sender then keeps this fraction of the capacity, if it can get that much. */
const OWN_SHARE = 0.55;
/** It does so for this long, and then tries whether the other traffic has ended. */
const YIELD_MS = 3_000;
/** A lower throughput that lasts this long is taken for the capacity. */
const CAPACITY_MS = 60_000;

/** Leaves a part of the link to the user's other traffic. A peer has a connection per receiver, and would crowd it out. */
export class CrossTraffic {
  #capacity = { bandwidth: 0, atMs: 0 };
  #sharedMs = Number.NEGATIVE_INFINITY;

  /** Records the throughput of the saturated link, in bytes per ms. */
  measured(bandwidth: number, nowMs: number): void {
    const capacity = nowMs - this.#capacity.atMs > CAPACITY_MS ? 0 : this.#capacity.bandwidth;
    if (bandwidth < SHARED_BELOW * capacity) this.#sharedMs = nowMs;
    else this.#capacity = { bandwidth: Math.max(bandwidth, capacity), atMs: nowMs };
  }

  /** Returns the highest bandwidth that the sender should use now. */
  limit(nowMs: number): number {
    return nowMs - this.#sharedMs < YIELD_MS ? OWN_SHARE * this.#capacity.bandwidth : Number.POSITIVE_INFINITY;
  }
}
