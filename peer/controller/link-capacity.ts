/** The fraction of the link's capacity to use. The headroom lets incidental queues drain. */
const USED_SHARE = 0.9;
/** The estimate grows only while at least this fraction of the allowed rate is in use. */
const PROBING_SHARE = 0.7;
/** The growth factor per second, before and after the first queue is observed. */
const FIRST_GROWTH = 1.35;
const LATER_GROWTH = 1.15;
/** The most time that counts toward one growth step, because too large a step would fill a queue. */
const MAX_GROWTH_SECONDS = 3;
/** The estimate does not grow for this long after a queue is observed. */
const HOLD_MS = 5_000;
/**
 * The estimate falls by at most these factors per observation: when a queue appears, and while it keeps growing. The
 * fall is limited because probing causes most queues, and because congested receivers acknowledge late.
 */
const FIRST_FALL = 0.7;
const LATER_FALL = 0.6;
/** The controller aims to drain a queue within this time, but keeps `LEAST_SHARE` of the rate for new updates. */
const DRAIN_MS = 5_000;
const LEAST_SHARE = 0.1;

/** Measurements of the outgoing link since the previous observation. */
export interface LinkObservation {
  readonly nowMs: number;
  readonly elapsedMs: number;
  readonly sentBytesPerSecond: number;
  /** The delivery rate according to acknowledgments, or null if it is unknown. */
  readonly deliveredBytesPerSecond: number | null;
  /** The queuing delay: how much longer than usual updates take to be delivered. It is 0 if there is no queue. */
  readonly queueMs: number;
}

/**
 * Estimates the capacity of the outgoing link, as a congestion controller does. The estimate grows until a queue builds
 * up, and then falls to the measured delivery rate.
 */
export class LinkCapacity {
  readonly #mostBytesPerSecond: number;
  #bytesPerSecond: number;
  #queueMs = 0;
  /** The estimate at the time the current queue was first observed. */
  #beforeQueue = 0;
  #holdUntilMs = Number.NEGATIVE_INFINITY;
  #growth = FIRST_GROWTH;

  /** @param mostBytesPerSecond The configured budget, which is never exceeded, or infinity if there is none. */
  constructor(startBytesPerSecond: number, mostBytesPerSecond: number) {
    this.#mostBytesPerSecond = mostBytesPerSecond;
    this.#bytesPerSecond = Math.min(startBytesPerSecond, mostBytesPerSecond / USED_SHARE);
  }

  /** The sustainable rate for all traffic. */
  get lastingBytesPerSecond(): number {
    return Math.min(this.#mostBytesPerSecond, USED_SHARE * this.#bytesPerSecond);
  }

  /** The rate allowed right now. It is below the sustainable rate while a queue drains. */
  get allowedBytesPerSecond(): number {
    return this.lastingBytesPerSecond * Math.max(LEAST_SHARE, 1 - this.#queueMs / DRAIN_MS);
  }

  get isDraining(): boolean {
    return this.#queueMs > 0;
  }

  observe(seen: LinkObservation): void {
    const { nowMs, elapsedMs, sentBytesPerSecond, deliveredBytesPerSecond, queueMs } = seen;
    const isBound = sentBytesPerSecond >= PROBING_SHARE * this.allowedBytesPerSecond;
    if (queueMs > 0) {
      // The measured rate may predate a change in the link, so keep correcting the estimate while the queue lasts.
      const isNew = this.#queueMs === 0;
      if (isNew) this.#beforeQueue = this.#bytesPerSecond;
      const fall = isNew ? FIRST_FALL : queueMs > this.#queueMs ? LATER_FALL : 1;
      const least = this.#bytesPerSecond * fall;
      const through = Math.max(deliveredBytesPerSecond ?? 0, least);
      this.#bytesPerSecond = Math.min(this.#beforeQueue, through);
      this.#holdUntilMs = nowMs + HOLD_MS;
      this.#growth = LATER_GROWTH;
    } else if (isBound && nowMs >= this.#holdUntilMs) {
      const grown = this.#bytesPerSecond * this.#growth ** Math.min(MAX_GROWTH_SECONDS, elapsedMs / 1000);
      this.#bytesPerSecond = Math.min(grown, this.#mostBytesPerSecond / USED_SHARE);
    }
    this.#queueMs = queueMs;
  }
}
