import { MovingMedian } from '../../src/support/moving-median.ts';

/** The latency is the shortest delivery time in the current and the previous window of this length. */
const LATENCY_WINDOW_MS = 300_000;
/** The jitter is a median over this many round trips, so that a pause or a brief queue does not affect it. */
const JITTER_SAMPLES = 15;
/**
 * The noise is `GRANULARITY_MS + DEVIATIONS * jitter`, as in TCP's retransmission timeout (RFC 6298). `GRANULARITY_MS`
 * is the granularity of the clock.
 */
const GRANULARITY_MS = 2;
const DEVIATIONS = 4;
/** The cap on the noise estimate. Without a cap, a recurring queue would be mistaken for noise and go undetected. */
const MAX_NOISE_MS = 250;

/** Tracks the part of the delivery time that does not depend on an update's size: the latency and its noise. */
export class LinkDelay {
  #latencyMs = Number.POSITIVE_INFINITY;
  #formerLatencyMs = Number.POSITIVE_INFINITY;
  #windowStartMs: number;
  readonly #jitter = new MovingMedian(JITTER_SAMPLES);
  /** The latest delivery that was used as a jitter sample. */
  #sample: { readonly atMs: number; readonly unexplainedMs: number } | null = null;

  constructor(nowMs: number) {
    this.#windowStartMs = nowMs;
    // Start with a few zeros. The initial bandwidth is a guess, so the first samples overstate the jitter.
    for (let count = 0; count < JITTER_SAMPLES >> 2; count++) this.#jitter.add(0);
  }

  /** The round-trip time of a small update, or 0 before the first delivery. */
  get latencyMs(): number {
    return this.#sample === null ? 0 : Math.min(this.#latencyMs, this.#formerLatencyMs);
  }

  /** A delivery may take this much longer than expected without any queue. */
  get noiseMs(): number {
    return Math.min(MAX_NOISE_MS, GRANULARITY_MS + DEVIATIONS * this.#jitter.value!);
  }

  /** @param explainedMs The time needed to transmit the delivered bytes at the estimated bandwidth. */
  record(deliveryMs: number, explainedMs: number, nowMs: number): void {
    const unexplainedMs = Math.max(0, deliveryMs - explainedMs);
    if (nowMs - this.#windowStartMs > LATENCY_WINDOW_MS) {
      this.#formerLatencyMs = this.#latencyMs;
      this.#latencyMs = unexplainedMs;
      this.#windowStartMs = nowMs;
    }
    this.#latencyMs = Math.min(this.#latencyMs, deliveryMs);
    // Skip the jitter sample if this update was sent before the last sampled one was delivered. Updates that are in
    // flight together delay each other, so they are not independent samples.
    if (this.#sample !== null && nowMs - deliveryMs < this.#sample.atMs) return;
    this.#jitter.add(Math.abs(unexplainedMs - (this.#sample?.unexplainedMs ?? unexplainedMs)));
    this.#sample = { atMs: nowMs, unexplainedMs };
  }

  /** Raises the latency estimate after the network path has become slower. */
  lengthen(ms: number): void {
    this.#latencyMs = this.#formerLatencyMs = this.latencyMs + ms;
  }
}
