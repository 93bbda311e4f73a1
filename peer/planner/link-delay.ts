import { MovingMedian } from '../../src/support/moving-median.ts';

/** The latency is the shortest delivery in the current and the previous window of this length. */
const LATENCY_WINDOW_MS = 300_000;
/** The jitter is a median over this many round trips, so that neither a pause nor a passing queue counts. */
const JITTER_SAMPLES = 15;
/** As in TCP's retransmission timeout (RFC 6298), the noise is the granularity of the clock plus four deviations. */
const GRANULARITY_MS = 2;
const DEVIATIONS = 4;
/** A longer delay counts as a queue. Otherwise a queue that comes and goes would raise the noise, and then hide in it. */
const MAX_NOISE_MS = 250;

/** Tracks the part of a delivery's time that does not depend on its size: the latency, and the noise on it. */
export class LinkDelay {
  #latencyMs = Number.POSITIVE_INFINITY;
  #formerLatencyMs = Number.POSITIVE_INFINITY;
  #windowStartMs: number;
  readonly #jitter = new MovingMedian(JITTER_SAMPLES);
  /** The latest delivery that has counted for the jitter. */
  #sample: { readonly atMs: number; readonly unexplainedMs: number } | null = null;

  constructor(nowMs: number) {
    this.#windowStartMs = nowMs;
    // The first deliveries surprise an estimate that is only a guess.
    for (let count = 0; count < JITTER_SAMPLES >> 2; count++) this.#jitter.add(0);
  }

  /** The round-trip time of a small update, or 0 before the first. */
  get latencyMs(): number {
    return this.#sample === null ? 0 : Math.min(this.#latencyMs, this.#formerLatencyMs);
  }

  /** A delivery may take this much longer than expected without any queue. */
  get noiseMs(): number {
    return Math.min(MAX_NOISE_MS, GRANULARITY_MS + DEVIATIONS * this.#jitter.value!);
  }

  /** @param explainedMs The time that the size of the delivery takes at the estimated bandwidth. */
  record(deliveryMs: number, explainedMs: number, nowMs: number): void {
    const unexplainedMs = Math.max(0, deliveryMs - explainedMs);
    if (nowMs - this.#windowStartMs > LATENCY_WINDOW_MS) {
      this.#formerLatencyMs = this.#latencyMs;
      this.#latencyMs = unexplainedMs;
      this.#windowStartMs = nowMs;
    }
    this.#latencyMs = Math.min(this.#latencyMs, deliveryMs);
    // Updates that are in flight together delay each other, so they are no independent samples.
    if (this.#sample !== null && nowMs - deliveryMs < this.#sample.atMs) return;
    this.#jitter.add(Math.abs(unexplainedMs - (this.#sample?.unexplainedMs ?? unexplainedMs)));
    this.#sample = { atMs: nowMs, unexplainedMs };
  }

  /** Raises the latency, for a path that has become longer. */
  lengthen(ms: number): void {
    this.#latencyMs = this.#formerLatencyMs = this.latencyMs + ms;
  }
}
