import type { PeerName } from '../../src/sum/origin.ts';
import { MovingAverage } from '../../src/support/moving-average.ts';
import type { Limit } from '../events/events.ts';

/** Senders keep the delay to their median receiver below a round, so this many rounds point at the receiver. */
const LATE_ROUNDS = 3;
const LATE_MS = 1_000;
/** Clocks drift apart by less than this, so the shortest transit time may grow as fast. */
const CLOCK_DRIFT = 2e-4;
const SMOOTHING = 0.2;

interface Sender {
  publishedAtMs: number;
  /** The shortest time from publication to arrival, which includes the offset between the clocks. */
  transitMs: number;
  readonly queuedMs: MovingAverage;
  readonly intervalMs: MovingAverage;
}

/** Tracks what limits a peer's part in the run. */
export class Bottleneck {
  /** The limit of the latest round. Undefined with a pinned plan, which measures no link. */
  current: Limit | undefined;
  readonly #rounds = new Map<Limit, number>();
  readonly #senders = new Map<PeerName, Sender>();

  /** The limit of most rounds. */
  get overall(): Limit | undefined {
    return [...this.#rounds].sort(([, a], [, b]) => b - a)[0]?.[0];
  }

  arrived(peer: PeerName, publishedAtMs: number, nowMs: number): void {
    const transitMs = nowMs - publishedAtMs;
    const sender = this.#senders.get(peer) ?? this.#add(peer, publishedAtMs, transitMs);
    const intervalMs = Math.max(0, publishedAtMs - sender.publishedAtMs);
    sender.transitMs = Math.min(transitMs, sender.transitMs + CLOCK_DRIFT * intervalMs);
    sender.publishedAtMs = publishedAtMs;
    sender.queuedMs.add(transitMs - sender.transitMs);
    sender.intervalMs.add(intervalMs);
  }

  /** Records what has limited a round's update. Late updates from most live peers take precedence. */
  round(limit: Limit, isLive: (peer: PeerName) => boolean): void {
    const senders = [...this.#senders].filter(([peer]) => isLive(peer));
    const late = senders.filter(([, each]) => each.queuedMs.value! > LATE_MS + LATE_ROUNDS * each.intervalMs.value!);
    this.current = 2 * late.length > senders.length ? 'downlink' : limit;
    this.#rounds.set(this.current, 1 + (this.#rounds.get(this.current) ?? 0));
  }

  #add(peer: PeerName, publishedAtMs: number, transitMs: number): Sender {
    const averages = { queuedMs: new MovingAverage(SMOOTHING), intervalMs: new MovingAverage(SMOOTHING) };
    const sender = { publishedAtMs, transitMs, ...averages };
    this.#senders.set(peer, sender);
    return sender;
  }
}
