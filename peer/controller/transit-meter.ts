/** The maximum number of unacknowledged updates to track. It is well above any practical staleness bound. */
const MAX_TRACKED_UPDATES = 4096;
/** The window over which the acknowledgment rate is measured. */
const RATE_SPAN_MS = 3_000;
/** The usual transit time is the minimum over the current and the previous window of this length. */
const USUAL_SPAN_MS = 15_000;

interface Departure {
  readonly sequence: number;
  readonly atMs: number;
  readonly bytes: number;
}

/**
 * Measures the transit time of this peer's updates, from publication to acknowledgment. It uses the median subscriber,
 * so that one slow or paused subscriber is not mistaken for a congested link.
 */
export class TransitMeter {
  #departures: Departure[] = [];
  #newest = 0;
  #taken = 0;
  #latestMs: number | null = null;
  /** The shortest transit times in the current and the previous window. */
  #shortestMs = Number.POSITIVE_INFINITY;
  #formerShortestMs = Number.POSITIVE_INFINITY;
  #spanStartMs = Number.NEGATIVE_INFINITY;
  /** Recent acknowledgments, each with the cumulative size of the updates acknowledged so far. */
  readonly #acks: { readonly atMs: number; readonly bytes: number }[] = [];
  #takenBytes = 0;

  published(sequence: number, bytes: number, nowMs: number): void {
    // Sequence numbers restart at 1 under a new origin.
    if (sequence <= this.#newest) this.#restart();
    this.#newest = sequence;
    this.#departures.push({ sequence, atMs: nowMs, bytes });
    if (this.#departures.length > MAX_TRACKED_UPDATES) this.#departures.shift();
  }

  /** @param taken The highest sequence number that each subscriber has acknowledged. */
  observe(taken: readonly number[], nowMs: number): void {
    const median = [...taken].sort((a, b) => b - a)[taken.length >> 1];
    if (median === undefined || median <= this.#taken) return;
    this.#taken = median;
    const arrived = this.#departures.filter(({ sequence }) => sequence <= median);
    this.#departures = this.#departures.slice(arrived.length);
    for (const { bytes } of arrived) this.#takenBytes += bytes;
    this.#acks.push({ atMs: nowMs, bytes: this.#takenBytes });
    // Always keep two acknowledgments, however old, so that a rate can be computed.
    while (this.#acks.length > 2 && nowMs - this.#acks[1]!.atMs > RATE_SPAN_MS) this.#acks.shift();
    const last = arrived.at(-1);
    if (last !== undefined) this.#transit(nowMs - last.atMs, nowMs);
  }

  /**
   * Returns the recent rate at which published bytes are acknowledged, or null if it is unknown. It is measured between
   * acknowledgments, because they are batched and the time since the last one would lower the rate.
   */
  takenBytesPerSecond(): number | null {
    const first = this.#acks[0];
    const last = this.#acks.at(-1);
    if (first === undefined || last === undefined || first === last) return null;
    return (1000 * (last.bytes - first.bytes)) / (last.atMs - first.atMs);
  }

  /**
   * Returns how much longer than usual updates are currently in transit, in milliseconds.
   *
   * @param ackDelayMs The longest time for which a subscriber may delay an acknowledgment.
   */
  excessMs(ackDelayMs: number, nowMs: number): number {
    const usualMs = Math.min(this.#shortestMs, this.#formerShortestMs);
    const oldest = this.#departures[0];
    const overdueMs = oldest === undefined ? 0 : nowMs - oldest.atMs - ackDelayMs;
    // Before the first acknowledgment, the usual transit time is unknown and counts as zero.
    return Math.max(0, Math.max(this.#latestMs ?? 0, overdueMs) - (Number.isFinite(usualMs) ? usualMs : 0));
  }

  #transit(transitMs: number, nowMs: number): void {
    this.#latestMs = transitMs;
    if (nowMs - this.#spanStartMs > USUAL_SPAN_MS) {
      this.#formerShortestMs = this.#shortestMs;
      this.#shortestMs = transitMs;
      this.#spanStartMs = nowMs;
    } else {
      this.#shortestMs = Math.min(this.#shortestMs, transitMs);
    }
  }

  #restart(): void {
    this.#departures = [];
    this.#taken = 0;
  }
}
