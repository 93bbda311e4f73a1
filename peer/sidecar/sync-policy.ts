import { MAX_RATE } from '../../src/codecs/rate-encoder.ts';

/** A sync may block the loop for this fraction of the time between two syncs. */
const BLOCKED_SHARE = 0.15;
/** Encoding and decoding may take this fraction of it. They run beside the loop, but may share its CPU cores. */
const CODING_SHARE = 0.5;
const MAX_INTERVAL = 64;
/** Weight of the latest measurement in the moving averages. */
const SMOOTHING = 0.3;
/** A large model publishes this many bits per parameter and step, which is 1/400 of float32. */
const BITS_PER_STEP = 0.08;
/** A small model publishes up to this many bytes per step. */
const BYTES_PER_STEP = 750_000;
/** An update grows with the steps that it covers, up to this many. */
const MAX_COUNTED_STEPS = 4;
/** The loop waits for the other peers' updates only if a round is delivered within this fraction of its duration. */
const DELIVERY_SHARE = 0.25;
/** Larger models never wait, so that a sync costs only the copies. */
const MAX_WAITING_PARAMETERS = 2 ** 22;

/** Chooses how often the user's loop syncs, how much each round publishes, and whether the loop waits for the others. */
export class SyncPolicy {
  readonly #parameters: number;
  #stepMs: number | null = null;
  #blockedMs: number | null = null;
  #codingMs: number | null = null;
  #deliveryMs: number | null = null;

  constructor(parameters: number) {
    this.#parameters = parameters;
  }

  /** Records the loop's time per step, and the time for which the previous sync blocked it. */
  recordSync(stepMs: number, blockedMs: number): void {
    this.#stepMs = smoothed(this.#stepMs, stepMs);
    this.#blockedMs = smoothed(this.#blockedMs, blockedMs);
  }

  /** Records the time spent on encoding one round and on decoding the updates that arrived meanwhile. */
  recordCoding(codingMs: number): void {
    this.#codingMs = smoothed(this.#codingMs, codingMs);
  }

  /** Records the time from the end of a round's encoding until all peers acknowledged it. */
  recordDelivery(deliveryMs: number): void {
    this.#deliveryMs = smoothed(this.#deliveryMs, deliveryMs);
  }

  /** The number of steps between two syncs. It is a power of two, so that peers sync at the same steps. */
  get interval(): number {
    if (this.#stepMs === null) return 1;
    const neededMs = Math.max(this.#blockedMs! / BLOCKED_SHARE, (this.#codingMs ?? 0) / CODING_SHARE);
    let interval = 1;
    while (interval < MAX_INTERVAL && interval * this.#stepMs < neededMs) interval *= 2;
    return interval;
  }

  /** Returns the bits per parameter for a round that covers this many steps. */
  rate(steps: number): number {
    const perStep = Math.max(BITS_PER_STEP, (8 * BYTES_PER_STEP) / this.#parameters);
    return Math.min(MAX_RATE, perStep * Math.min(steps, MAX_COUNTED_STEPS));
  }

  /** The longest time to wait for the other peers' updates of the same round, or 0 if the loop should not wait. */
  get patienceMs(): number {
    if (this.#stepMs === null || this.#parameters > MAX_WAITING_PARAMETERS) return 0;
    const roundMs = this.interval * this.#stepMs;
    return (this.#deliveryMs ?? 0) <= DELIVERY_SHARE * roundMs ? roundMs : 0;
  }
}

function smoothed(mean: number | null, value: number): number {
  return mean === null ? value : mean + SMOOTHING * (value - mean);
}
