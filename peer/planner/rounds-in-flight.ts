import type { UpdateSource } from '../../protocols/updates/update-source.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/system/clock.ts';
import { PathDelay } from './path-delay.ts';

/** The maximum number of unconfirmed rounds to track. This limit is reached only while no subscriber sends receipts. */
const MAX_TRACKED_ROUNDS = 64;
/** The longest delay of a receipt fades by this factor per round. */
const RECEIPT_DELAY_DECAY = 0.9;

export interface RoundsInFlightComponents {
  readonly clock: Clock;
  readonly source: Pick<UpdateSource, 'receipts' | 'latestReceipt'>;
  /** Returns the sequence number that each subscriber has confirmed. */
  readonly receivedCounts: () => ReadonlyMap<PeerName, number>;
}

export interface SentRound {
  /** The sequence number of the round's last update. */
  readonly sequence: number;
  readonly bytes: number;
  readonly atMs: number;
  /** Whether the round used less than half of the bytes that the estimate allowed since the previous round. */
  readonly isAppLimited: boolean;
}

/** Consecutive rounds that have been confirmed together. */
export interface Delivery {
  readonly first: SentRound;
  readonly last: SentRound;
  readonly bytes: number;
  /** The time from sending the last round until it left the link. */
  readonly transferMs: number;
  /** The time for which the link was busy with the rounds. It excludes their wait behind earlier ones. */
  readonly busyMs: number;
  /** The fraction of the subscribers that have confirmed them. The other copies may still be on the link. */
  readonly confirmedShare: number;
}

interface TrackedRound extends SentRound {
  readonly confirmers: Set<PeerName>;
  /** The longest delay on the way to one of them. */
  transferMs: number;
  hasMajority: boolean;
}

/**
 * Times the delivery of rounds by the subscribers' receipts. A round is delivered once all of them have confirmed it, or
 * once a majority has confirmed the next one too. One slow or paused peer is thus not mistaken for a slow link.
 */
export class RoundsInFlight {
  /** The shortest round trip to the median subscriber, or 0 before the first receipts. */
  latencyMs = 0;
  /** The longest time for which recent receipts have queued on their way back. */
  receiptDelayMs = 0;
  /** The time that the latest round has waited for its majority, minus the latency. */
  lastWaitMs = 0;
  /** When the latest delivery left the link. */
  leftMs = Number.NEGATIVE_INFINITY;
  readonly #components: RoundsInFlightComponents;
  readonly #paths = new Map<PeerName, PathDelay>();
  #rounds: TrackedRound[] = [];

  constructor(components: RoundsInFlightComponents) {
    this.#components = components;
  }

  /** The oldest round that a majority has yet to confirm. */
  get oldest(): SentRound | undefined {
    return this.#rounds.find(({ hasMajority }) => !hasMajority);
  }

  /** Returns the rounds that a majority has yet to confirm. Subscribers may have left since the last receipt. */
  unconfirmed(): SentRound[] {
    const confirmed = confirmedByMajority(this.#components.receivedCounts());
    return this.#rounds.filter(({ sequence }) => sequence > confirmed);
  }

  /** Returns when the link will have sent all rounds. A round that is still unconfirmed cannot have left long ago. */
  idleAtMs(bandwidth: number, noiseMs: number): number {
    const confirmed = confirmedByMajority(this.#components.receivedCounts());
    const unheardMs = this.#components.clock.nowMs() - this.latencyMs - this.receiptDelayMs - noiseMs;
    let { leftMs } = this;
    for (const { sequence, atMs, bytes, transferMs } of this.#rounds) {
      leftMs = Math.max(leftMs, atMs) + bytes / bandwidth;
      // An overdue round is expected to take as long again.
      leftMs =
        sequence > confirmed ? leftMs + 2 * Math.max(0, unheardMs - leftMs) : Math.max(leftMs, atMs + transferMs);
    }
    return leftMs;
  }

  add(round: SentRound): void {
    // Drop any rounds numbered `sequence` or higher. They are stale, because sequence numbers restart when this peer
    // gets a new origin (its ID as an author).
    this.#rounds = this.#rounds.filter(({ sequence }) => sequence < round.sequence).slice(-MAX_TRACKED_ROUNDS);
    this.#rounds.push({ ...round, confirmers: new Set(), transferMs: 0, hasMajority: false });
    if (this.#components.receivedCounts().size === 0) this.#rounds = [];
  }

  /** Call after each receipt. Removes and returns the rounds whose delivery it completes, if any. */
  takeDelivered(): Delivery | null {
    const counts = this.#components.receivedCounts();
    if (counts.size === 0 || this.#rounds.length === 0) return null;
    this.#recordReceipt(counts);
    const confirmed = confirmedByMajority(counts);
    const ofMajority = this.#rounds.filter(({ sequence }) => sequence <= confirmed);
    const newest = ofMajority.at(-1);
    if (newest === undefined) return null;
    if (!newest.hasMajority) this.#recordMajority(newest);
    for (const round of ofMajority) round.hasMajority = true;
    const isComplete = Math.min(...counts.values()) >= newest.sequence;
    const rounds = this.#rounds.splice(0, ofMajority.length - (isComplete ? 0 : 1));
    const [first, last] = [rounds[0], rounds.at(-1)];
    if (first === undefined || last === undefined) return null;
    const startMs = Math.max(first.atMs, this.leftMs);
    this.leftMs = Math.max(this.leftMs, last.atMs + last.transferMs);
    return {
      first,
      last,
      bytes: bytesOf(rounds),
      transferMs: this.leftMs - last.atMs,
      busyMs: this.leftMs - startMs,
      confirmedShare: Math.min(1, last.confirmers.size / counts.size),
    };
  }

  /** Takes a part of the delays for latency, after the paths have become longer. */
  lengthen(ms: number): void {
    for (const path of this.#paths.values()) path.lengthen(ms);
    for (const round of this.#rounds) round.transferMs = Math.max(0, round.transferMs - ms);
    this.latencyMs += ms;
    this.leftMs -= ms;
  }

  #recordReceipt(counts: ReadonlyMap<PeerName, number>): void {
    const { clock, source } = this.#components;
    const { peer, timestamp } = source.latestReceipt!;
    for (const name of this.#paths.keys()) if (!counts.has(name)) this.#paths.delete(name);
    const count = counts.get(peer);
    if (count === undefined) return;
    const path = this.#paths.get(peer) ?? new PathDelay();
    // The newest round comes first, because it has the shortest delay.
    for (const round of this.#rounds.toReversed()) {
      if (round.sequence > count || round.confirmers.has(peer)) continue;
      this.#paths.set(peer, path);
      round.confirmers.add(peer);
      round.transferMs = Math.max(round.transferMs, path.measure(round.atMs, timestamp, clock.nowMs()));
    }
  }

  #recordMajority({ atMs, transferMs }: TrackedRound): void {
    const latencies = [...this.#paths.values()].map(({ latencyMs }) => latencyMs).sort((a, b) => a - b);
    this.latencyMs = latencies[latencies.length >> 1] ?? this.latencyMs;
    this.lastWaitMs = Math.max(0, this.#components.clock.nowMs() - atMs - this.latencyMs);
    this.receiptDelayMs = Math.max(RECEIPT_DELAY_DECAY * this.receiptDelayMs, this.lastWaitMs - transferMs);
  }
}

export function bytesOf(rounds: readonly SentRound[]): number {
  return rounds.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Returns the highest count that more than half of the subscribers have reached. Without any, it is infinite. */
function confirmedByMajority(counts: ReadonlyMap<PeerName, number>): number {
  return [...counts.values()].sort((a, b) => b - a)[counts.size >> 1] ?? Number.POSITIVE_INFINITY;
}
