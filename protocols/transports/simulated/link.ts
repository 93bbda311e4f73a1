import type { Random } from '../../../src/support/random.ts';
import type { Clock } from '../../../src/system/clock.ts';
import type { PathSettings } from './link-settings.ts';

/** One direction of a peer's access link: a FIFO queue that serves each message at the rate in effect on arrival. */
export class AccessLink {
  readonly #clock: Clock;
  readonly #bytesPerSecond: () => number | undefined;
  #freeAtMs = 0;

  constructor(clock: Clock, bytesPerSecond: () => number | undefined) {
    this.#clock = clock;
    this.#bytesPerSecond = bytesPerSecond;
  }

  /** Queues outgoing bytes and returns the time at which the last one leaves. */
  leavesAtMs(bytes: number): number {
    this.#freeAtMs = Math.max(this.#freeAtMs, this.#clock.nowMs()) + this.transmissionMs(bytes);
    return this.#freeAtMs;
  }

  /** Queues incoming bytes that arrived over the past `spanMs`, and returns the time at which all are received. */
  receivedAtMs(bytes: number, spanMs: number): number {
    const nowMs = this.#clock.nowMs();
    // Count an empty message as one byte, so that it stays behind earlier messages.
    const endMs = Math.max(this.#freeAtMs, nowMs - spanMs) + this.transmissionMs(Math.max(1, bytes));
    this.#freeAtMs = Math.max(endMs, nowMs);
    return this.#freeAtMs;
  }

  /** Returns the transmission time for `bytes`, without queueing delay. */
  transmissionMs(bytes: number): number {
    const rate = this.#bytesPerSecond();
    return rate === undefined ? 0 : (1000 * bytes) / rate;
  }
}

/**
 * Minimum gap between two arrivals, so that floating-point rounding cannot reorder them. At large timestamps the gap
 * rounds to zero, but there the arithmetic is exact anyway.
 */
const MIN_GAP_MS = 2 ** -20;

/** A message that takes longer than this reports its progress at this interval. The timeouts that read it are longer. */
const PROGRESS_MS = 1_000;

/** A sequence of messages that must arrive in order: those of one channel, or a connection's control messages. */
export interface Lane {
  lastArrivalMs: number;
  /** Called with each part of a slow message that arrives before its end. */
  readonly onProgress?: (bytes: number) => void;
}

export interface LinkComponents {
  readonly clock: Clock;
  readonly random: Random;
  readonly uplink: AccessLink;
  /** Returns the remote peer's downlink, or undefined if that peer is not running. */
  readonly downlink: () => AccessLink | undefined;
  readonly path: () => PathSettings;
  /** Returns whether this direction is currently blocked. */
  readonly isBlocked: () => boolean;
}

/** One direction of a connection. Delivery is reliable and, unless `overtakingMs` is set, in order as over TCP. */
export class Link {
  readonly #components: LinkComponents;
  /** The lane for control messages, which channel messages never overtake. */
  readonly #control: Lane = { lastArrivalMs: 0 };
  #latestArrivalMs = 0;
  /** Incremented by `cut`. Messages sent before the latest cut are dropped. */
  #generation = 0;
  /** Deliveries held back while the link is blocked, in order. */
  #held: (() => void)[] = [];

  constructor(components: LinkComponents) {
    this.#components = components;
  }

  /** Schedules a delivery. `lane` defaults to the control lane, which later messages cannot overtake. */
  carry(bytes: number, arrive: () => void, lane: Lane = this.#control): void {
    const { random, uplink, path } = this.#components;
    const { latencyMs, jitterMs = 0, overtakingMs = 0 } = path();
    let arrivesAtMs = uplink.leavesAtMs(bytes) + latencyMs;
    if (jitterMs > 0) arrivesAtMs += jitterMs * random.uniform();
    if (overtakingMs > 0 && lane !== this.#control) arrivesAtMs += overtakingMs * random.uniform();
    const before = overtakingMs > 0 ? Math.max(lane.lastArrivalMs, this.#control.lastArrivalMs) : this.#latestArrivalMs;
    const reach = () => this.#reach(bytes, uplink.transmissionMs(bytes), arrive, lane);
    this.#schedule(Math.max(arrivesAtMs, before + MIN_GAP_MS), reach, lane);
    this.#reportProgress(bytes, lane, lane.lastArrivalMs - uplink.transmissionMs(bytes), lane.lastArrivalMs);
  }

  /** Schedules a delivery after all messages already in flight. */
  carryLast(arrive: () => void): void {
    const { clock, path } = this.#components;
    const arrivesAtMs = Math.max(clock.nowMs() + path().latencyMs, this.#latestArrivalMs + MIN_GAP_MS);
    this.#schedule(arrivesAtMs, () => this.#reach(0, 0, arrive, this.#control), this.#control);
  }

  /** Drops all messages in flight. */
  cut(): void {
    this.#generation++;
    this.#held = [];
    this.#control.lastArrivalMs = 0;
    this.#latestArrivalMs = 0;
  }

  /** Delivers the held messages, unless the link is still blocked. */
  release(): void {
    if (this.#components.isBlocked()) return;
    for (const arrive of this.#held.splice(0)) arrive();
  }

  /** Returns the message itself or, with probability `corruption`, a copy with one corrupted byte. */
  maybeCorrupt(message: Uint8Array): Uint8Array {
    const { random, path } = this.#components;
    const { corruption = 0 } = path();
    if (corruption === 0 || message.length === 0 || random.uniform() >= corruption) return message;
    const copy = message.slice();
    const at = random.below(copy.length);
    copy[at] = copy[at]! ^ (1 + random.below(255));
    return copy;
  }

  #schedule(arrivesAtMs: number, reach: () => void, lane: Lane): void {
    lane.lastArrivalMs = arrivesAtMs;
    this.#latestArrivalMs = Math.max(this.#latestArrivalMs, arrivesAtMs);
    const generation = this.#generation;
    this.#after(arrivesAtMs, () => {
      if (generation === this.#generation) reach();
    });
  }

  /** Passes a message through the remote peer's downlink, where it may queue behind other incoming traffic. */
  #reach(bytes: number, spanMs: number, arrive: () => void, lane: Lane): void {
    const { clock, downlink, isBlocked } = this.#components;
    if (isBlocked() || this.#held.length > 0) {
      this.#held.push(() => this.#reach(bytes, spanMs, arrive, lane));
      return;
    }
    const receivedAtMs = downlink()?.receivedAtMs(bytes, spanMs) ?? 0;
    const generation = this.#generation;
    const end = () => {
      if (generation === this.#generation) arrive();
    };
    if (receivedAtMs > clock.nowMs()) {
      this.#after(receivedAtMs, end);
      this.#reportProgress(bytes, lane, receivedAtMs + spanMs - downlink()!.transmissionMs(bytes), receivedAtMs);
    } else end();
  }

  /** Reports the bytes of a message that arrive between two times, at the rate of the slower access link. */
  #reportProgress(bytes: number, { onProgress }: Lane, fromMs: number, toMs: number): void {
    if (onProgress === undefined || toMs - fromMs <= PROGRESS_MS) return;
    const { uplink, downlink, isBlocked } = this.#components;
    const spanMs = Math.max(toMs - fromMs, uplink.transmissionMs(bytes), downlink()?.transmissionMs(bytes) ?? 0);
    const generation = this.#generation;
    const report = (atMs: number) =>
      this.#after(atMs, () => {
        if (generation !== this.#generation) return;
        if (!isBlocked()) onProgress((bytes * PROGRESS_MS) / spanMs);
        if (atMs + PROGRESS_MS < toMs) report(atMs + PROGRESS_MS);
      });
    report(fromMs + PROGRESS_MS);
  }

  #after(atMs: number, action: () => void): void {
    const { clock } = this.#components;
    clock.after(atMs - clock.nowMs(), action);
  }
}
