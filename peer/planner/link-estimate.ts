import type { Clock } from '../../src/support/clock.ts';
import type { Notifier } from '../../src/support/notifier.ts';

/** Transfers shorter than this are within the noise of timers and scheduling. */
const MIN_TRANSFER_MS = 0.5;
/** The latency is the shortest delivery in the current and the previous window of this length. */
const LATENCY_WINDOW_MS = 300_000;
/** Weight of the latest round in the moving averages. */
const SMOOTHING = 0.3;
/** A round may be this many times as large as the recently delivered ones. */
const MAX_GROWTH = 64;
/** The first round is this small, so that its delivery time is the latency. */
const FIRST_ROUND_BYTES = 512;
/** Rounds are no longer tracked beyond this many, which only happens while no subscriber confirms any. */
const MAX_TRACKED_ROUNDS = 64;

/** What a peer knows about the path to its subscribers. */
export interface Link {
  /** The round-trip time of a small update. */
  readonly latencyMs: number;
  /** The rate at which published bytes reach all subscribers. Each of them gets its own copy. */
  readonly bytesPerMs: number;
  /** The largest round that the measurements so far justify. */
  readonly maxRoundBytes: number;
}

export interface LinkEstimateComponents {
  readonly clock: Clock;
  /** Notified when a subscriber confirms that updates have arrived. */
  readonly receipts: Notifier;
  /** Returns the sequence number that each subscriber has confirmed. */
  readonly receivedCounts: () => number[];
}

interface SentRound {
  /** The sequence number of its last update. */
  readonly sequence: number;
  readonly bytes: number;
  readonly atMs: number;
}

/**
 * Measures the link with the updates themselves. A round is a burst, so the time until its arrival is confirmed is the
 * latency plus its size over the bandwidth. Time in a queue counts as low bandwidth, which makes the queue drain.
 */
export class LinkEstimate implements Link {
  readonly #components: LinkEstimateComponents;
  #rounds: SentRound[] = [];
  /** Moving averages of a round's size and of its delivery time beyond the latency. */
  #bytes: number | null = null;
  #transferMs = MIN_TRANSFER_MS;
  #lastTransferMs = 0;
  #latencyMs = Number.POSITIVE_INFINITY;
  #formerLatencyMs = Number.POSITIVE_INFINITY;
  #windowStartMs: number;

  /** @param signal Ends the measurements. */
  constructor(components: LinkEstimateComponents, signal?: AbortSignal) {
    this.#components = components;
    this.#windowStartMs = components.clock.nowMs();
    const listen = () =>
      components.receipts.onNext(() => {
        if (signal?.aborted) return;
        this.#onReceipt();
        listen();
      });
    listen();
  }

  get latencyMs(): number {
    return this.#bytes === null ? 0 : Math.min(this.#latencyMs, this.#formerLatencyMs);
  }

  /** A round that is overdue lowers the estimate at once, because its confirmation may be far off. */
  get bytesPerMs(): number {
    const [oldest] = this.#rounds;
    const transferMs = oldest === undefined ? 0 : this.#components.clock.nowMs() - oldest.atMs - this.latencyMs;
    return transferMs > 0 && this.#bytes !== null
      ? Math.min(this.#measuredBytesPerMs, oldest!.bytes / transferMs)
      : this.#measuredBytesPerMs;
  }

  get #measuredBytesPerMs(): number {
    return this.#bytes === null ? Number.POSITIVE_INFINITY : this.#bytes / this.#transferMs;
  }

  /** How long the latest round took beyond the latency, or how long the oldest one has been overdue. */
  get queuedMs(): number {
    const [oldest] = this.#rounds;
    const overdueMs = oldest === undefined ? 0 : this.#components.clock.nowMs() - oldest.atMs - this.latencyMs;
    return Math.max(this.#lastTransferMs, overdueMs);
  }

  get maxRoundBytes(): number {
    return this.#bytes === null ? FIRST_ROUND_BYTES : MAX_GROWTH * Math.max(FIRST_ROUND_BYTES, this.#bytes);
  }

  /** Records a round whose first update was published at `atMs`, and whose last one has the number `sequence`. */
  sent(sequence: number, bytes: number, atMs: number): void {
    // Sequence numbers restart under a new origin.
    this.#rounds = this.#rounds.filter((round) => round.sequence < sequence).slice(-MAX_TRACKED_ROUNDS);
    this.#rounds.push({ sequence, bytes, atMs });
  }

  /** Corrects the estimate before the first round that has this many times as many copies. */
  multiplyCopies(factor: number): void {
    this.#transferMs *= factor;
  }

  /** Uses the median subscriber, so that one slow or paused peer is not mistaken for a slow link. */
  #onReceipt(): void {
    const { clock, receivedCounts } = this.#components;
    const counts = receivedCounts().sort((a, b) => b - a);
    const delivered = counts[counts.length >> 1] ?? 0;
    const round = this.#rounds.findLast(({ sequence }) => sequence <= delivered);
    if (round === undefined) return;
    this.#rounds = this.#rounds.slice(this.#rounds.indexOf(round) + 1);
    const nowMs = clock.nowMs();
    if (nowMs - this.#windowStartMs > LATENCY_WINDOW_MS) {
      this.#formerLatencyMs = this.#latencyMs;
      this.#latencyMs = Number.POSITIVE_INFINITY;
      this.#windowStartMs = nowMs;
    }
    const deliveryMs = nowMs - round.atMs;
    // What the round's size explains is not latency.
    const transferMs = this.#bytes === null ? 0 : Math.min(deliveryMs, round.bytes / this.#measuredBytesPerMs);
    const isNewWindow = this.#latencyMs === Number.POSITIVE_INFINITY;
    this.#latencyMs = Math.min(this.#latencyMs, isNewWindow ? deliveryMs - transferMs : deliveryMs);
    const latencyMs = Math.min(this.#latencyMs, this.#formerLatencyMs);
    this.#lastTransferMs = deliveryMs - latencyMs;
    // While the rounds grow, the latest one says the most.
    const weight = this.#bytes === null || round.bytes > 2 * this.#bytes ? 1 : SMOOTHING;
    this.#bytes = (1 - weight) * (this.#bytes ?? 0) + weight * round.bytes;
    this.#transferMs = (1 - weight) * this.#transferMs + weight * Math.max(MIN_TRANSFER_MS, deliveryMs - latencyMs);
  }
}
