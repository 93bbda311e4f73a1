import type { Notifier } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import { LateDeliveries } from './late-deliveries.ts';
import { LinkDelay } from './link-delay.ts';

/** The most bytes in the first round. The round is so small that its delivery time measures the latency. */
const FIRST_ROUND_BYTES = 512;
/** The initial guess for the bandwidth (about 8 Mbit/s), used once the first round has been delivered. */
const FIRST_BYTES_PER_MS = 1_024;
/** A round may be at most this many times as large as the recently delivered rounds. */
const MAX_GROWTH = 64;
/** The weight of the latest round in the moving average of the round size. */
const SMOOTHING = 0.3;
/** The maximum number of unconfirmed rounds to track. This limit is reached only while no subscriber sends receipts. */
const MAX_TRACKED_ROUNDS = 64;
/**
 * The factors by which probing raises the estimate per round trip, as in BBR. `STARTUP_GAIN` applies until the link has
 * saturated, and `PROBE_GAIN` applies afterward.
 */
const STARTUP_GAIN = 2;
const PROBE_GAIN = 1.25;
/**
 * A transfer counts as a precise measurement of the bandwidth only if its duration exceeds this multiple of the timing
 * noise.
 */
const PRECISE_NOISE_MULTIPLE = 3;
/** After a measurement, probing for more bandwidth pauses for this long. */
const PROBE_AFTER_MS = 3_000;
/** A measurement expires after this time. */
const FORGET_AFTER_MS = 120_000;

/** What a peer knows about the path to its subscribers, the peers that it sends updates to. */
export interface MeasuredLink {
  /** The round-trip time of a small update. */
  readonly latencyMs: number;
  /** The rate at which published bytes reach all subscribers. Each subscriber gets its own copy of those bytes. */
  readonly bytesPerMs: number;
  /** A cap on a round's bytes, so that one round is not far larger than those delivered so far. */
  readonly maxRoundBytes: number;
}

export interface LinkEstimateComponents {
  readonly clock: Clock;
  /** Notified when a subscriber confirms that updates have arrived. */
  readonly receipts: Notifier;
  /** Returns the sequence number that each subscriber has confirmed. */
  readonly receivedCounts: () => number[];
  /** Returns whether a higher estimate would make the sender plan larger rounds. */
  readonly isLinkBound?: () => boolean;
}

interface SentRound {
  /** The sequence number of the round's last update. */
  readonly sequence: number;
  readonly bytes: number;
  readonly atMs: number;
  /** Whether the round used less than half of the bytes that the estimate allowed since the previous round. */
  readonly isAppLimited: boolean;
}

/**
 * Estimates the link's bandwidth and latency from the delivery times of updates. A round is sent as a burst, so its
 * receipt arrives after `latency + size / bandwidth + noise`. As in BBR congestion control, any delivery can raise the
 * bandwidth estimate, but only a saturated link lowers it. Small updates or a paused receiver therefore do not lower
 * the estimate. See "Measuring the link" in README.md.
 */
export class LinkEstimate implements MeasuredLink {
  /** The estimated bandwidth in bytes per ms, ignoring any current queue. Infinite before the first delivery. */
  bandwidth = Number.POSITIVE_INFINITY;
  readonly #components: LinkEstimateComponents;
  readonly #delay: LinkDelay;
  readonly #late = new LateDeliveries();
  #rounds: SentRound[] = [];
  /** The moving average of the size of a delivered round. */
  #bytes: number | null = null;
  #lastTransferMs = 0;
  /** The times of the latest send, receipt, measurement, probe, and decrease of the estimate. */
  #sentMs = Number.NEGATIVE_INFINITY;
  #receiptMs = Number.NEGATIVE_INFINITY;
  #measuredMs = Number.NEGATIVE_INFINITY;
  #probedMs = Number.NEGATIVE_INFINITY;
  #loweredMs = Number.NEGATIVE_INFINITY;

  /** @param signal Stops the measurements when it is aborted. */
  constructor(components: LinkEstimateComponents, signal?: AbortSignal) {
    this.#components = components;
    this.#delay = new LinkDelay(components.clock.nowMs());
    const listen = () =>
      components.receipts.onNext(() => {
        if (signal?.aborted) return;
        this.#onReceipt();
        listen();
      });
    listen();
  }

  get latencyMs(): number {
    return this.#delay.latencyMs;
  }

  /** The usable rate. It drops below `bandwidth` while a round is overdue, so that queues drain. */
  get bytesPerMs(): number {
    const [oldest] = this.#rounds;
    if (oldest === undefined) return this.bandwidth;
    const expectedMs = oldest.bytes / this.bandwidth + this.#delay.noiseMs;
    return this.bandwidth * (expectedMs / Math.max(expectedMs, this.#overdueMs));
  }

  /** Whether recent rounds were large enough to measure the bandwidth. If not, the link may be much faster. */
  get isMeasured(): boolean {
    return this.#receiptMs - this.#measuredMs < FORGET_AFTER_MS;
  }

  /**
   * The queuing delay: the latest round's delivery time or the oldest unconfirmed round's age, whichever is longer,
   * minus the latency.
   */
  get queuedMs(): number {
    return Math.max(this.#lastTransferMs, this.#overdueMs);
  }

  get maxRoundBytes(): number {
    return this.#bytes === null ? FIRST_ROUND_BYTES : MAX_GROWTH * Math.max(FIRST_ROUND_BYTES, this.#bytes);
  }

  /**
   * Records a published round.
   *
   * @param sequence The sequence number of the round's last update.
   * @param atMs The time at which the round's first update was published.
   */
  sent(sequence: number, bytes: number, atMs: number): void {
    const isAppLimited = 2 * bytes < Math.min(this.maxRoundBytes, this.bytesPerMs * (atMs - this.#sentMs));
    this.#sentMs = atMs;
    // Drop any rounds numbered `sequence` or higher. They are stale, because sequence numbers restart when this peer
    // gets a new origin (its ID as an author).
    this.#rounds = this.#rounds.filter((round) => round.sequence < sequence).slice(-MAX_TRACKED_ROUNDS);
    this.#rounds.push({ sequence, bytes, atMs, isAppLimited });
    if (this.#components.receivedCounts().length === 0) this.#rounds = [];
  }

  /** Rescales the estimate when this peer is about to upload `factor` times as many copies of each update. */
  multiplyCopies(factor: number): void {
    this.bandwidth /= factor;
  }

  get #overdueMs(): number {
    const [oldest] = this.#rounds;
    return oldest === undefined ? 0 : this.#components.clock.nowMs() - oldest.atMs - this.latencyMs;
  }

  /**
   * Updates the estimate with the rounds that the median subscriber has confirmed. Using the median keeps one slow or
   * paused peer from being mistaken for a slow link.
   */
  #onReceipt(): void {
    const { clock, receivedCounts } = this.#components;
    const counts = receivedCounts().sort((a, b) => b - a);
    const confirmed = counts[counts.length >> 1] ?? 0;
    const delivered = this.#rounds.splice(0, 1 + this.#rounds.findLastIndex(({ sequence }) => sequence <= confirmed));
    const round = delivered.at(-1);
    if (round === undefined) return;
    const nowMs = clock.nowMs();
    this.#delay.record(nowMs - round.atMs, round.bytes / this.bandwidth, nowMs);
    this.#lastTransferMs = nowMs - round.atMs - this.latencyMs;
    const isGrowing = round.bytes > 2 * (this.#bytes ?? 0);
    if (this.#bytes === null) this.bandwidth = FIRST_BYTES_PER_MS;
    else this.#measure(delivered, isGrowing, nowMs);
    this.#receiptMs = nowMs;
    this.#bytes = isGrowing ? round.bytes : (1 - SMOOTHING) * this.#bytes! + SMOOTHING * round.bytes;
  }

  #measure(delivered: readonly SentRound[], isGrowing: boolean, nowMs: number): void {
    const round = delivered.at(-1)!;
    const { noiseMs } = this.#delay;
    const transferMs = this.#lastTransferMs;
    const explainedMs = round.bytes / this.bandwidth;
    const bytes = delivered.reduce((sum, each) => sum + each.bytes, 0);
    // `busyMs` is the time for which the link was busy with these rounds. It can be far shorter than their delay,
    // because a receiver that has paused confirms many rounds at once.
    const busyMs = nowMs - Math.max(delivered[0]!.atMs + this.latencyMs, this.#receiptMs);
    if (transferMs <= explainedMs + noiseMs) {
      this.#late.clear();
      // `proven` is the bandwidth that this delivery demonstrates. It excludes `FIRST_ROUND_BYTES`, because the latency
      // already includes the time to send those bytes.
      const proven = (round.bytes - FIRST_ROUND_BYTES) / Math.max(transferMs, noiseMs);
      // If the estimate was lowered recently, one delivery may at most double it. The link may have a token-bucket rate
      // limiter, which lets a short burst through at any speed.
      const most = nowMs - this.#loweredMs < FORGET_AFTER_MS ? STARTUP_GAIN * this.bandwidth : proven;
      this.bandwidth = Math.max(this.bandwidth, Math.min(most, proven));
      // If the round is too small for a positive `proven`, use its size divided by its whole delivery time, which is a
      // lower bound on the bandwidth. Otherwise a low estimate would keep the rounds tiny, and would never rise.
      if (proven <= 0) this.bandwidth = Math.max(this.bandwidth, round.bytes / (nowMs - round.atMs + noiseMs));
      if (Math.min(transferMs, busyMs) <= PRECISE_NOISE_MULTIPLE * noiseMs) this.#probe(round, nowMs);
      else this.#measuredMs = nowMs;
    } else if (isGrowing && !this.isMeasured && (!round.isAppLimited || this.bandwidth === FIRST_BYTES_PER_MS)) {
      // The estimate was only a guess, so the first large round replaces it without further evidence.
      this.#lowerTo(bytes / busyMs, nowMs);
    } else {
      const verdict = this.#late.add(
        { bytes, busyMs, transferMs, isAppLimited: delivered[0]!.isAppLimited },
        this.bandwidth,
        noiseMs,
      );
      if (verdict === null) return;
      if (verdict.addedLatencyMs > 0) {
        this.bandwidth = verdict.bandwidth;
        this.#delay.lengthen(verdict.addedLatencyMs);
      } else {
        this.#lowerTo(verdict.bandwidth, nowMs);
        this.#measuredMs = nowMs;
      }
    }
  }

  #lowerTo(bandwidth: number, nowMs: number): void {
    if (bandwidth >= this.bandwidth) return;
    this.bandwidth = bandwidth;
    this.#loweredMs = nowMs;
  }

  /** Raises the estimate speculatively, because rounds that are too short to time cannot show a faster link. */
  #probe(round: SentRound, nowMs: number): void {
    if (round.atMs < this.#probedMs || nowMs - this.#measuredMs < PROBE_AFTER_MS) return;
    const { isMeasured } = this;
    if (round.isAppLimited && (isMeasured || !this.#components.isLinkBound?.())) return;
    const limit = Math.max(this.bandwidth, this.maxRoundBytes / this.#delay.noiseMs);
    this.bandwidth = Math.min(limit, this.bandwidth * (isMeasured ? PROBE_GAIN : STARTUP_GAIN));
    this.#probedMs = nowMs;
  }
}
