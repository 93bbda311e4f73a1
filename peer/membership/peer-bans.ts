import type { PeerName } from '../../src/sum/origin.ts';
import { type Rate, RateLimit } from '../../src/support/rate-limit.ts';
import { setNewest } from '../../src/support/set-newest.ts';
import type { Clock } from '../../src/system/clock.ts';

/** Tolerated rate of invalid messages per peer. Random corruption happens, but far less often than this. */
const VIOLATION_RATE: Rate = { perSecond: 1 / 3600, burst: 8 };
/** Tolerated rate of new connections per peer. A bad link may drop every few seconds, and redials are 3 s apart. */
const CONNECTION_RATE: Rate = { perSecond: 0.5, burst: 16 };
/** Duration of a ban: longer than it takes to restart with a fixed version, but short compared with a run. */
export const BAN_MS = 600_000;
/** Maximum number of stored bans. Anyone can invent names, so the oldest ban is evicted when the map is full. */
const MAX_BANNED = 4096;

/** Bans peers that send too many invalid messages or reconnect too often. */
export class PeerBans {
  readonly #clock: Clock;
  readonly #violations = new RateLimit(VIOLATION_RATE);
  readonly #connections = new RateLimit(CONNECTION_RATE);
  readonly #bannedUntilMs = new Map<PeerName, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns whether `peer` is currently banned. */
  isBanned(peer: PeerName): boolean {
    return (this.#bannedUntilMs.get(peer) ?? 0) > this.#clock.nowMs();
  }

  /** Bans `peer` permanently. */
  expel(peer: PeerName): void {
    this.#bannedUntilMs.set(peer, Number.POSITIVE_INFINITY);
  }

  /** Records a protocol violation by `peer`. Returns true if this triggers a ban. */
  recordViolation(peer: PeerName): boolean {
    return this.#record(peer, this.#violations);
  }

  /** Records a new connection from `peer`. Returns true if this triggers a ban. */
  recordConnection(peer: PeerName): boolean {
    return this.#record(peer, this.#connections);
  }

  #record(peer: PeerName, limit: RateLimit): boolean {
    const nowMs = this.#clock.nowMs();
    if (this.isBanned(peer) || limit.allows(peer, nowMs)) return false;
    setNewest(this.#bannedUntilMs, peer, nowMs + BAN_MS, MAX_BANNED);
    return true;
  }
}
