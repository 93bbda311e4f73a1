import { CrossTraffic } from './cross-traffic.ts';
import { DeliveryRate } from './delivery-rate.ts';
import { LateDeliveries } from './late-deliveries.ts';
import {
  bytesOf,
  type Delivery,
  RoundsInFlight,
  type RoundsInFlightComponents,
  type SentRound,
} from './rounds-in-flight.ts';
import { SlowStart } from './slow-start.ts';
import { GRANULARITY_MS, TimingNoise } from './timing-noise.ts';

/** The most bytes in the first round. The round is so small that its delivery time measures the latency. */
const FIRST_ROUND_BYTES = 512;
/** The initial guess for the bandwidth (about 8 Mbit/s), used once the first round has been delivered. */
const FIRST_BYTES_PER_MS = 1_024;
/** A round may be at most this many times as large as the recently delivered rounds. */
const MAX_GROWTH = 64;
/** The weight of the latest round in the moving average of the round size. */
const SMOOTHING = 0.3;
/** The factor by which probing raises the estimate per round trip, as in BBR. */
const PROBE_GAIN = 2;
/**
 * A transfer counts as a precise measurement of the bandwidth only if its duration exceeds this multiple of the timing
 * noise.
 */
const PRECISE_NOISE_MULTIPLE = 3;
/** After a measurement, probing for more bandwidth pauses for this long. */
const PROBE_AFTER_MS = 3_000;
/** A measurement expires after this time. */
const FORGET_AFTER_MS = 120_000;
/** A round has to leave the link within this many times its own duration. */
const WINDOW_ROUNDS = 1.25;
/** A closed window still admits a small round after this time, in case the rounds in flight are never confirmed. */
const PERSIST_MS = 2_000;
/** A full link always has a queue. A few small rounds at long intervals drain it, so that it is not taken for latency. */
const DRAIN = { rounds: 2, afterRounds: 200, afterMs: 120_000 };

/** What a peer knows about the path to its subscribers, the peers that it sends updates to. */
export interface MeasuredLink {
  /** The round-trip time of a small update. */
  readonly latencyMs: number;
  /** The rate at which published bytes reach all subscribers. Each subscriber gets its own copy of those bytes. */
  readonly bytesPerMs: number;
  /** A cap on a round's bytes, so that one round is not far larger than those delivered so far. */
  readonly maxRoundBytes: number;
}

export interface LinkEstimateComponents extends RoundsInFlightComponents {
  /** Returns whether a higher estimate would make the sender plan larger rounds. */
  readonly isLinkBound?: () => boolean;
}

/**
 * Estimates the link's bandwidth and latency from the delivery times of updates. A round is sent as a burst, so its
 * transfer takes `size / bandwidth + noise`. As in BBR congestion control, any delivery can raise the bandwidth
 * estimate, but only a saturated link lowers it. Small updates or a paused receiver therefore do not lower the
 * estimate. See "Measuring the link" in README.md.
 */
export class LinkEstimate implements MeasuredLink {
  /** The estimated bandwidth in bytes per ms, ignoring any current queue. Infinite before the first delivery. */
  bandwidth = Number.POSITIVE_INFINITY;
  readonly #components: LinkEstimateComponents;
  readonly #inFlight: RoundsInFlight;
  readonly #noise = new TimingNoise();
  readonly #late = new LateDeliveries();
  readonly #crossTraffic = new CrossTraffic();
  readonly #rate = new DeliveryRate();
  /** Null once the link has been measured or saturated. */
  #slowStart: SlowStart | null = new SlowStart(FIRST_ROUND_BYTES);
  /** The moving average of the size of a delivered round. */
  #bytes: number | null = null;
  /** The size of the smallest round. The latency includes the time to send it, so these bytes seem to take no time. */
  #untimedBytes = Number.POSITIVE_INFINITY;
  /** The latency at the latest delivery. */
  #lastLatencyMs = 0;
  /** The start of the latest drain, and the rounds that have been sent since. */
  #drained: { readonly atMs: number; rounds: number };
  /** The bandwidth before the latest probe of a full link, until a round has tested the new one. */
  #bandwidthBeforeProbe: number | null = null;
  /** The times of the latest send, measurement, probe, and sign that the link is full. */
  #sentMs = Number.NEGATIVE_INFINITY;
  #measuredMs = Number.NEGATIVE_INFINITY;
  #probedMs = Number.NEGATIVE_INFINITY;
  #fullMs = Number.NEGATIVE_INFINITY;

  /** @param signal Stops the measurements when it is aborted. */
  constructor(components: LinkEstimateComponents, signal?: AbortSignal) {
    this.#components = components;
    this.#inFlight = new RoundsInFlight(components);
    this.#drained = { atMs: components.clock.nowMs() - PROBE_AFTER_MS, rounds: DRAIN.rounds };
    const listen = () =>
      components.source.receipts.onNext(() => {
        if (signal?.aborted) return;
        const delivery = this.#inFlight.takeDelivered();
        if (delivery !== null) this.#onDelivery(delivery);
        listen();
      });
    listen();
  }

  get latencyMs(): number {
    return this.#inFlight.latencyMs;
  }

  /** The usable rate for a sender that ignores `admitted`. It drops below `bandwidth` while a round is overdue. */
  get bytesPerMs(): number {
    const { oldest } = this.#inFlight;
    if (oldest === undefined) return this.bandwidth;
    const expectedMs = oldest.bytes / this.bandwidth + this.#noise.ms;
    return this.bandwidth * (expectedMs / Math.max(expectedMs, this.#overdueMs));
  }

  /** The rate for a sender that obeys `admitted`. Longer rounds would only leave a full link idle once it has drained. */
  get pacedBytesPerMs(): number {
    return this.#isFull ? this.bandwidth : this.bytesPerMs;
  }

  /** Like `bandwidth`, but never more than deliveries have shown while that is still a guess. */
  get provenBandwidth(): number {
    return this.#slowStart?.provenBandwidth ?? this.bandwidth;
  }

  /** Whether recent rounds were large enough to measure the bandwidth. If not, the link may be much faster. */
  get isMeasured(): boolean {
    return this.#inFlight.leftMs - this.#measuredMs < FORGET_AFTER_MS;
  }

  /**
   * The queuing delay: the latest round's delivery time or the oldest unconfirmed round's age, whichever is longer,
   * minus the latency.
   */
  get queuedMs(): number {
    return Math.max(this.#inFlight.lastWaitMs, this.#overdueMs);
  }

  /** Like `queuedMs`, but without the time that receipts have queued on their way back. */
  get uplinkQueuedMs(): number {
    return Math.max(0, this.queuedMs - this.#inFlight.receiptDelayMs);
  }

  get maxRoundBytes(): number {
    return this.#bytes === null ? FIRST_ROUND_BYTES : MAX_GROWTH * Math.max(FIRST_ROUND_BYTES, this.#bytes);
  }

  /**
   * The congestion window. Returns how many of a round's bytes may be sent now: those that will have left the link soon
   * after the next round is due. If the estimate is too high, receipts therefore clock the sender.
   *
   * @param burstBytes The bytes that may queue in addition, because later rounds will be smaller.
   */
  admitted(bytes: number, roundMs: number, burstBytes = 0): number {
    const small = Math.min(bytes, FIRST_ROUND_BYTES);
    const room = this.#room(roundMs) + burstBytes;
    if (2 * room >= small) return Math.min(this.#drained.rounds < DRAIN.rounds ? small : bytes, room);
    return this.#components.clock.nowMs() - this.#sentMs >= PERSIST_MS ? small : 0;
  }

  /**
   * Records a published round.
   *
   * @param sequence The sequence number of the round's last update.
   * @param atMs The time at which the round's first update was published.
   */
  sent(sequence: number, bytes: number, atMs: number): void {
    const room = this.#slowStart?.room(0) ?? Number.POSITIVE_INFINITY;
    const isAppLimited = 2 * bytes < Math.min(room, this.maxRoundBytes, this.bytesPerMs * (atMs - this.#sentMs));
    this.#sentMs = atMs;
    const isDrainDue = ++this.#drained.rounds > DRAIN.afterRounds && atMs - this.#drained.atMs > DRAIN.afterMs;
    if (isDrainDue && (this.isMeasured || this.#isFull) && !isAppLimited) this.#drained = { atMs, rounds: 0 };
    this.#inFlight.add({ sequence, bytes, atMs, isAppLimited });
  }

  /** Rescales the estimate when this peer is about to upload `factor` times as many copies of each update. */
  multiplyCopies(factor: number): void {
    this.bandwidth /= factor;
  }

  /** Whether the link has been saturated, and has been busy enough to be measured ever since. */
  get #isFull(): boolean {
    return this.#inFlight.leftMs - this.#fullMs < FORGET_AFTER_MS;
  }

  get #overdueMs(): number {
    const { oldest } = this.#inFlight;
    return oldest === undefined ? 0 : this.#components.clock.nowMs() - oldest.atMs - this.latencyMs;
  }

  #room(roundMs: number): number {
    if (this.#slowStart !== null) return this.#slowStart.room(bytesOf(this.#inFlight.unconfirmed()));
    if (!this.isMeasured && !this.#isFull) return Number.POSITIVE_INFINITY;
    const noiseMs = this.#noise.ms;
    const backlogMs = Math.max(0, this.#inFlight.idleAtMs(this.bandwidth, noiseMs) - this.#components.clock.nowMs());
    return this.bandwidth * (WINDOW_ROUNDS * roundMs + noiseMs - backlogMs);
  }

  #onDelivery(delivery: Delivery): void {
    const { bytes } = delivery.last;
    this.#noise.add(delivery);
    // A round that shortens the latency, as one with fewer copies does, becomes the reference for all transfer times.
    const isReference =
      this.#isFull && delivery.transferMs === 0 && this.latencyMs < this.#lastLatencyMs - GRANULARITY_MS;
    this.#untimedBytes = isReference ? bytes : Math.min(this.#untimedBytes, bytes);
    this.#lastLatencyMs = this.latencyMs;
    const isGrowing = bytes > 2 * (this.#bytes ?? 0);
    if (this.#bytes === null) this.bandwidth = FIRST_BYTES_PER_MS;
    else this.#measure(delivery, isGrowing);
    this.bandwidth = Math.min(this.bandwidth, this.#crossTraffic.limit(this.#inFlight.leftMs));
    this.#slowStart?.delivered(delivery.bytes, this.#leastBandwidthFor(delivery));
    this.#bytes = isGrowing ? bytes : (1 - SMOOTHING) * this.#bytes! + SMOOTHING * bytes;
  }

  #measure(delivery: Delivery, isGrowing: boolean): void {
    const { first, last, bytes, busyMs, transferMs } = delivery;
    const noiseMs = this.#noise.ms;
    // The untimed bytes count for at most half of a round, so that the smallest rounds can still raise the rate.
    const untimedMs = Math.min(this.#untimedBytes, last.bytes / 2) / this.bandwidth;
    const leftMs = this.#inFlight.leftMs + untimedMs - noiseMs / 2;
    const rate = this.#rate.add({ bytes, sentMs: first.atMs, leftMs });
    // A guess is replaced without further evidence if a round is late, and much larger than those that were not.
    const isUnproven = this.provenBandwidth < FIRST_BYTES_PER_MS / 2;
    const refutesGuess =
      this.#slowStart === null
        ? isGrowing && !this.isMeasured && !this.#isFull && !last.isAppLimited
        : this.#slowStart.isRefutedBy(last.bytes) && (isUnproven || !last.isAppLimited);
    // If the first round after a probe is late, the probe is undone, and the one before it if need be.
    const tested = last.atMs >= this.#probedMs ? this.#bandwidthBeforeProbe : null;
    if (tested !== null) this.#bandwidthBeforeProbe = null;
    if (transferMs <= last.bytes / this.bandwidth + noiseMs) this.#onTimely(delivery, rate);
    else if (tested !== null) this.#lowerTo(Math.min(tested, Math.max(tested / PROBE_GAIN, bytes / busyMs)));
    else if (refutesGuess) this.#lowerTo(bytes / busyMs);
    else this.#onLate(delivery);
  }

  /** @param rate The recent delivery rate. */
  #onTimely(delivery: Delivery, rate: number): void {
    const { last, busyMs, transferMs, confirmedShare } = delivery;
    const noiseMs = this.#noise.ms;
    this.#late.clear();
    const timedBytes = last.bytes - this.#untimedBytes;
    const proven = timedBytes / Math.max(transferMs, noiseMs);
    // Without `least`, a low estimate would keep the rounds too small to be timed, and would never rise.
    const least = this.#leastBandwidthFor(delivery);
    // One delivery must not overload a full link, so it counts for no more than is certain.
    const certain = (confirmedShare * timedBytes) / (transferMs + noiseMs);
    // A drain refills a token bucket, after which the link seems fast for a while.
    if (this.#isFull && last.atMs - this.#drained.atMs > PROBE_AFTER_MS) this.#probe(last, Math.max(certain, least));
    this.bandwidth = Math.max(this.bandwidth, this.#isFull ? rate : Math.max(proven, least));
    if (Math.min(transferMs, busyMs) > PRECISE_NOISE_MULTIPLE * noiseMs) {
      this.#measuredMs = this.#inFlight.leftMs;
      this.#slowStart = null;
      if (this.#isFull) this.#fullMs = this.#measuredMs;
    } else if (this.#shouldSpeculate(last)) this.#probe(last, this.maxRoundBytes / noiseMs);
    this.#slowStart?.timely(last.bytes, certain);
  }

  #onLate({ first, bytes, busyMs, transferMs }: Delivery): void {
    const late = { bytes, busyMs, transferMs, isAppLimited: first.isAppLimited };
    const verdict = this.#late.add(late, this.bandwidth, this.#noise.ms);
    if (verdict === null) return;
    if (verdict.addedLatencyMs > 0) {
      this.bandwidth = verdict.bandwidth;
      this.#inFlight.lengthen(verdict.addedLatencyMs);
    } else {
      this.#crossTraffic.measured(verdict.bandwidth, this.#inFlight.leftMs);
      this.#lowerTo(verdict.bandwidth);
      this.#measuredMs = this.#inFlight.leftMs;
      this.#slowStart = null;
    }
  }

  /** A round's size divided by its whole round trip is a lower bound on the bandwidth. */
  #leastBandwidthFor({ last, transferMs }: Delivery): number {
    return last.bytes / (this.latencyMs + transferMs + this.#noise.ms);
  }

  #lowerTo(bandwidth: number): void {
    if (bandwidth >= this.bandwidth) return;
    this.bandwidth = bandwidth;
    this.#fullMs = this.#inFlight.leftMs;
    this.#slowStart = null;
  }

  /** Whether to raise the estimate without evidence, because rounds that are too short to time cannot show a faster link. */
  #shouldSpeculate({ isAppLimited }: SentRound): boolean {
    if (this.#isFull || this.#inFlight.leftMs - this.#measuredMs < PROBE_AFTER_MS) return false;
    return !isAppLimited || (!this.isMeasured && (this.#components.isLinkBound?.() ?? false));
  }

  /** Raises the estimate toward `limit`, but at most twofold per round trip, because a token bucket passes any burst. */
  #probe(round: SentRound, limit: number): void {
    if (round.atMs < this.#probedMs || limit <= this.bandwidth) return;
    if (this.#isFull) this.#bandwidthBeforeProbe = this.bandwidth;
    this.bandwidth = Math.min(limit, PROBE_GAIN * this.bandwidth);
    this.#probedMs = this.#components.clock.nowMs();
  }
}
