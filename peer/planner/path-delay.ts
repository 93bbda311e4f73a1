const TIMESTAMP_RANGE = 2 ** 32;
/**
 * The shortest delays grow by this fraction of the elapsed time, which exceeds the drift between two clocks. A path that
 * has become slightly longer is thus measured anew.
 */
const FORGETTING_RATE = 1e-4;

/**
 * Measures how long updates queue on their way to one subscriber. It uses one-way delays, because receipts queue behind
 * the subscriber's own updates. As in LEDBAT (RFC 6817), the clocks need not agree: only the excess over the shortest
 * delay counts.
 */
export class PathDelay {
  /** The shortest round trip. */
  latencyMs = Number.POSITIVE_INFINITY;
  /** The shortest one-way delay plus the offset between the clocks, and the time of the latest receipt. */
  #base: { offsetMs: number; readonly atMs: number } | null = null;

  /**
   * Returns how much longer than the fastest update this one has taken to arrive.
   *
   * @param timestamp The low 32 bits of the subscriber's clock when the update arrived.
   */
  measure(sentMs: number, timestamp: number, nowMs: number): number {
    const offsetMs = timestamp - sentMs;
    const base = this.#base ?? { offsetMs, atMs: nowMs };
    const forgottenMs = FORGETTING_RATE * (nowMs - base.atMs);
    this.latencyMs = Math.min(this.latencyMs + forgottenMs, nowMs - sentMs);
    const excessMs = offsetMs - base.offsetMs - forgottenMs;
    const unwrappedMs = excessMs - TIMESTAMP_RANGE * Math.round(excessMs / TIMESTAMP_RANGE);
    // The round trip bounds the delay, even if the subscriber's clock has jumped.
    const delayMs = Math.max(0, Math.min(unwrappedMs, nowMs - sentMs));
    this.#base = { offsetMs: offsetMs - delayMs, atMs: nowMs };
    return delayMs;
  }

  /** Takes a part of the delay for latency, after the path has become longer. */
  lengthen(ms: number): void {
    this.latencyMs += ms;
    if (this.#base !== null) this.#base.offsetMs += ms;
  }
}
