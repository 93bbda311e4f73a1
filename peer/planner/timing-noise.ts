import { MovingMedian } from '../../src/support/moving-median.ts';
import type { Delivery } from './rounds-in-flight.ts';

/** The jitter is a median over this many deliveries, so that a pause does not affect it. */
const JITTER_SAMPLES = 15;
/**
 * The noise is `GRANULARITY_MS + DEVIATIONS * jitter`, as in TCP's retransmission timeout (RFC 6298). `GRANULARITY_MS`
 * is the granularity of the clocks.
 */
export const GRANULARITY_MS = 2;
const DEVIATIONS = 4;
/** The cap on the noise estimate. Without a cap, a recurring queue would be mistaken for noise and go undetected. */
const MAX_NOISE_MS = 250;

/** Tracks the variation in delivery times that neither the sizes of the updates nor a queue explain. */
export class TimingNoise {
  readonly #jitter = new MovingMedian(JITTER_SAMPLES);
  #last: Delivery | null = null;

  constructor() {
    // Start with a few zeros, so that the first samples cannot set the median alone.
    for (let count = 0; count < JITTER_SAMPLES >> 2; count++) this.#jitter.add(0);
  }

  /** A delivery may take this much longer than expected without any queue. */
  get ms(): number {
    return Math.min(MAX_NOISE_MS, GRANULARITY_MS + DEVIATIONS * this.#jitter.value!);
  }

  add(delivery: Delivery): void {
    const last = this.#last;
    this.#last = delivery;
    if (last === null) return;
    // Any time between the last one and its value for the new size is no jitter, whatever the bandwidth.
    const expectedMs = [last.busyMs, (last.busyMs * delivery.bytes) / Math.max(1, last.bytes)];
    this.#jitter.add(Math.max(0, delivery.busyMs - Math.max(...expectedMs), Math.min(...expectedMs) - delivery.busyMs));
  }
}
