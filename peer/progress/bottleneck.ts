import type { PeerName } from '../../src/sum/origin.ts';
import { MovingAverage } from '../../src/support/moving-average.ts';
import type { Limit } from '../events/events.ts';
import type { Members } from '../membership/members.ts';

/** Updates are late if they take this many times as long as their sender's uplink explains, plus an allowance for jitter. */
const LATE_FACTOR = 3;
const JITTER_MS = 200;
/** Clocks drift apart by less than this, so the shortest transit time may grow as fast. */
const CLOCK_DRIFT = 2e-4;
const SMOOTHING = 0.2;

interface Sender {
  publishedAtMs: number;
  /** The shortest time from publication to arrival, which includes the offset between the clocks. */
  transitMs: number;
  /** How long the latest update has waited for the sender's uplink, by the capacity that it has announced. */
  uplinkMs: number;
  readonly lateMs: MovingAverage;
}

/** Tracks what limits a peer's part in the run. */
export class Bottleneck {
  /** The limit of the latest round. Undefined with a pinned plan, which measures no link. */
  current: Limit | undefined;
  readonly #members: Members;
  readonly #rounds = new Map<Limit, number>();
  readonly #senders = new Map<PeerName, Sender>();

  constructor(members: Members) {
    this.#members = members;
  }

  /** The limit of most rounds. */
  get overall(): Limit | undefined {
    return [...this.#rounds].sort(([, a], [, b]) => b - a)[0]?.[0];
  }

  arrived(peer: PeerName, { publishedAtMs, bytes }: { publishedAtMs: number; bytes: number }, nowMs: number): void {
    const { capacity, forwarder } = this.#members.get(peer)?.status ?? {};
    const transitMs = nowMs - publishedAtMs;
    const sender = this.#senders.get(peer) ?? {
      publishedAtMs,
      transitMs,
      uplinkMs: 0,
      lateMs: new MovingAverage(SMOOTHING),
    };
    const intervalMs = Math.max(0, publishedAtMs - sender.publishedAtMs);
    this.#senders.set(peer, sender);
    sender.publishedAtMs = publishedAtMs;
    sender.transitMs = Math.min(transitMs, sender.transitMs + CLOCK_DRIFT * intervalMs);
    if (capacity === undefined) return;
    const copies = forwarder === undefined ? this.#members.contributing() - 1 : 1;
    sender.uplinkMs = Math.max(0, sender.uplinkMs - intervalMs) + (1000 * copies * bytes) / capacity;
    sender.lateMs.add(transitMs - sender.transitMs - LATE_FACTOR * sender.uplinkMs);
  }

  /** Records what has limited a round's update. Late updates from most live peers take precedence. */
  round(limit: Limit): void {
    const senders = [...this.#senders].filter(([peer]) => this.#members.isLive(peer));
    const late = senders.filter(([, { lateMs }]) => (lateMs.value ?? 0) > JITTER_MS);
    this.current = 2 * late.length > senders.length ? 'downlink' : limit;
    this.#rounds.set(this.current, 1 + (this.#rounds.get(this.current) ?? 0));
  }
}
