import type { Clock } from '../../src/support/clock.ts';
import type { Notifier } from '../../src/support/notifier.ts';
import { LateDeliveries } from './late-deliveries.ts';
import { LinkDelay } from './link-delay.ts';

/** The first round is this small, so that its delivery time is the latency. */
const FIRST_ROUND_BYTES = 512;
/** The bandwidth that is assumed after the first round, which is about 8 Mbit/s. */
const FIRST_BYTES_PER_MS = 1_024;
/** A round may be this many times as large as the recently delivered ones. */
const MAX_GROWTH = 64;
/** Weight of the latest round in the moving average of their size. */
const SMOOTHING = 0.3;
/** Rounds are no longer tracked beyond this many, which only happens while no subscriber confirms any. */
const MAX_TRACKED_ROUNDS = 64;
/** As in BBR, the estimate grows by these factors per round trip: before the link has been filled, and afterward. */
const STARTUP_GAIN = 2;
const PROBE_GAIN = 1.25;
/** A transfer that takes this many times the noise shows the bandwidth to within a few percent. */
const PRECISE_NOISE_MULTIPLE = 3;
/** A measurement is not probed for this long, and is forgotten after that long. */
const PROBE_AFTER_MS = 3_000;
const FORGET_AFTER_MS = 120_000;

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
  /** Returns whether a higher estimate would make the sender plan larger rounds. */
  readonly isLinkBound?: () => boolean;
}

interface SentRound {
  /** The sequence number of its last update. */
  readonly sequence: number;
  readonly bytes: number;
  readonly atMs: number;
  /** Whether it took less than half of what was allowed since the previous round. */
  readonly isAppLimited: boolean;
}

/**
 * Measures the link with the updates themselves. A round is a burst, so the time until its arrival is confirmed is the
 * latency plus its size over the bandwidth, plus noise. As in BBR, any delivery can raise the estimate, but only a link
 * that stays full lowers it. Small updates and a paused receiver therefore leave it as it is. See docs/algorithm.md.
 */
export class LinkEstimate implements Link {
  /** The estimate in bytes per millisecond, whatever is queued at the moment. Infinite before the first delivery. */
  bandwidth = Number.POSITIVE_INFINITY;
  readonly #components: LinkEstimateComponents;
  readonly #delay: LinkDelay;
  readonly #late = new LateDeliveries();
  #rounds: SentRound[] = [];
  /** The moving average of the size of a delivered round. */
  #bytes: number | null = null;
  #lastTransferMs = 0;
  /** The times of the latest round, receipt, measurement, probe and fall of the estimate. */
  #sentMs = Number.NEGATIVE_INFINITY;
  #receiptMs = Number.NEGATIVE_INFINITY;
  #measuredMs = Number.NEGATIVE_INFINITY;
  #probedMs = Number.NEGATIVE_INFINITY;
  #loweredMs = Number.NEGATIVE_INFINITY;

  /** @param signal Ends the measurements. */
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

  /** It is below the bandwidth while a round is overdue, so that queues drain. */
  get bytesPerMs(): number {
    const [oldest] = this.#rounds;
    if (oldest === undefined) return this.bandwidth;
    const expectedMs = oldest.bytes / this.bandwidth + this.#delay.noiseMs;
    return this.bandwidth * (expectedMs / Math.max(expectedMs, this.#overdueMs));
  }

  /** Whether recent rounds were large enough to show the bandwidth. Otherwise the link may be much faster. */
  get isMeasured(): boolean {
    return this.#receiptMs - this.#measuredMs < FORGET_AFTER_MS;
  }

  /** How long the latest round took beyond the latency, or how long the oldest one has been overdue. */
  get queuedMs(): number {
    return Math.max(this.#lastTransferMs, this.#overdueMs);
  }

  get maxRoundBytes(): number {
    return this.#bytes === null ? FIRST_ROUND_BYTES : MAX_GROWTH * Math.max(FIRST_ROUND_BYTES, this.#bytes);
  }

  /** Records a round whose first update was published at `atMs`, and whose last one has the number `sequence`. */
  sent(sequence: number, bytes: number, atMs: number): void {
    const isAppLimited = 2 * bytes < Math.min(this.maxRoundBytes, this.bytesPerMs * (atMs - this.#sentMs));
    this.#sentMs = atMs;
    // Sequence numbers restart under a new origin.
    this.#rounds = this.#rounds.filter((round) => round.sequence < sequence).slice(-MAX_TRACKED_ROUNDS);
    this.#rounds.push({ sequence, bytes, atMs, isAppLimited });
    if (this.#components.receivedCounts().length === 0) this.#rounds = [];
  }

  /** Corrects the estimate before the first round that has this many times as many copies. */
  multiplyCopies(factor: number): void {
    this.bandwidth /= factor;
  }

  get #overdueMs(): number {
    const [oldest] = this.#rounds;
    return oldest === undefined ? 0 : this.#components.clock.nowMs() - oldest.atMs - this.latencyMs;
  }

  /** Uses the median subscriber, so that one slow or paused peer is not mistaken for a slow link. */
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
    // After a pause, a receiver confirms many rounds at once. They are late, but have not kept the link busy.
    const busyMs = nowMs - Math.max(delivered[0]!.atMs + this.latencyMs, this.#receiptMs);
    if (transferMs <= explainedMs + noiseMs) {
      this.#late.clear();
      // The latency includes the time that the first round took on the link.
      const proven = (round.bytes - FIRST_ROUND_BYTES) / Math.max(transferMs, noiseMs);
      // A token bucket passes a short burst at any speed, so an estimate that has recently fallen rises in steps.
      const most = nowMs - this.#loweredMs < FORGET_AFTER_MS ? STARTUP_GAIN * this.bandwidth : proven;
      this.bandwidth = Math.max(this.bandwidth, Math.min(most, proven));
      // That proves nothing for a smaller round, and an estimate that is far too low allows only those.
      if (proven <= 0) this.bandwidth = Math.max(this.bandwidth, round.bytes / (nowMs - round.atMs + noiseMs));
      if (Math.min(transferMs, busyMs) <= PRECISE_NOISE_MULTIPLE * noiseMs) this.#probe(round, nowMs);
      else this.#measuredMs = nowMs;
    } else if (isGrowing && !this.isMeasured && (!round.isAppLimited || this.bandwidth === FIRST_BYTES_PER_MS)) {
      // The estimate was a guess, and the first large round says more.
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

  /** A round that takes too little time cannot prove a higher bandwidth, so the estimate has to try one. */
  #probe(round: SentRound, nowMs: number): void {
    if (round.atMs < this.#probedMs || nowMs - this.#measuredMs < PROBE_AFTER_MS) return;
    const { isMeasured } = this;
    if (round.isAppLimited && (isMeasured || !this.#components.isLinkBound?.())) return;
    const limit = Math.max(this.bandwidth, this.maxRoundBytes / this.#delay.noiseMs);
    this.bandwidth = Math.min(limit, this.bandwidth * (isMeasured ? PROBE_GAIN : STARTUP_GAIN));
    this.#probedMs = nowMs;
  }
}
