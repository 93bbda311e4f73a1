import type { Status } from '../../protocols/status/messages.ts';
import { distance, placeOf, type Scope } from '../../protocols/updates/scope.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { Notifier } from '../../src/support/notifier.ts';
import { MAX_PEERS } from '../../src/swarm-config.ts';
import type { Members } from '../membership/members.ts';
import type { DelayMeter } from '../progress/delay-meter.ts';
import type { Inbox } from './inbox.ts';

/** Where a live peer's status tells of more updates than are here, and none comes for this long, they come another way. */
export const STARVED_MS = 5_000;
/**
 * Or for so many times what updates take at present: where all are late nobody starves, and to ask for them again makes them
 * later still.
 */
const STARVED_DELAYS = 3;
/** But for this long at the most: a clock may be wrong, old updates may just have come, and a peer that leaves lingers so long. */
export const MAX_STARVED_MS = 15_000;
/** It goes on in that other way for this long after that has come, so that it does not change hands all the time. */
const SUPPLIED_MS = 10_000;
/** What others are said to hold is looked for this long after they said so: they may be gone themselves, or lie. */
export const CLAIM_MS = 30_000;
/** Of so many origins at a time: names are free to make up. */
const MAX_CLAIMS = 1024;

interface Shortage {
  /** Its counts are of this one: after a restart its peer begins at none. */
  readonly origin: OriginKey;
  /** Updates of it that are here. */
  arrived: number;
  /** Since when there are so many, though it has told of more. */
  sinceMs: number;
  /** Updates that it had told of when that had lasted too long; null before. */
  wanted: number | null;
  /** Since when these are here; null while they are not. */
  suppliedMs: number | null;
}

export interface RepairComponents {
  readonly clock: Clock;
  readonly members: Members;
  readonly inbox: Inbox;
  readonly delays: Pick<DelayMeter, 'delayMs'>;
}

/** Others hold so many updates of an origin. */
interface Claim {
  readonly sequence: number;
  readonly untilMs: number;
}

/**
 * Peers whose updates no chain of relays brings, so that they are asked of one neighbor after the other: those that are
 * gone, those between this peer and its nearest source, those of whom others know more and nothing comes, and those of
 * whose former processes others hold more.
 */
export class Repair {
  /** Rings where there is one more such peer. */
  readonly more = new Notifier();
  /** Whether it is known that one of them has published more than is here. */
  isLacking = false;
  readonly #clock: Clock;
  readonly #members: Members;
  readonly #inbox: Inbox;
  readonly #delays: Pick<DelayMeter, 'delayMs'>;
  readonly #self: PeerName;
  readonly #followed = new Set<PeerName>();
  readonly #names = new Set<PeerName>();
  readonly #shortages = new Map<PeerName, Shortage>();
  readonly #claims = new Map<OriginKey, Claim>();

  constructor(components: RepairComponents, self: PeerName) {
    this.#clock = components.clock;
    this.#members = components.members;
    this.#inbox = components.inbox;
    this.#delays = components.delays;
    this.#self = self;
  }

  /** Who brings nothing for this long, though there is something, does not do its part. */
  get patienceMs(): number {
    return Math.min(MAX_STARVED_MS, Math.max(STARVED_MS, STARVED_DELAYS * this.#delays.delayMs));
  }

  /** Asks for its updates in this way until it is a member. */
  follow(name: PeerName): void {
    if (this.#followed.size < MAX_PEERS) this.#followed.add(name);
  }

  /** Somebody holds so many updates of an origin, more than are here. */
  told(origin: OriginKey, sequence: number): void {
    const name = peerOf(origin);
    if (this.#members.get(name) === undefined) this.follow(name);
    const known = this.#claims.get(origin);
    if (known === undefined && this.#claims.size >= MAX_CLAIMS) return;
    const untilMs = this.#clock.nowMs() + CLAIM_MS;
    this.#claims.set(origin, { sequence: Math.max(sequence, known?.sequence ?? 0), untilMs });
    // Whoever has asked for it in vain asks again.
    if (known === undefined && this.#names.has(name)) this.more.notify();
  }

  /** Whoever brings this live peer's updates no longer can: they are asked of others at once. */
  starve(name: PeerName): void {
    const status = this.#members.get(name)?.status ?? null;
    if (status === null) return;
    const { origin, published } = status;
    const known = this.#shortageOf(name, origin);
    const shortage = known ?? { origin, arrived: 0, sinceMs: this.#clock.nowMs(), wanted: null, suppliedMs: null };
    shortage.wanted ??= published;
    this.#shortages.set(name, shortage);
  }

  /** Whether a feed of such a scope brings nothing but missing updates. */
  hasAll(scope: Scope): boolean {
    return !('arc' in scope) && scope.every((name) => this.#names.has(name));
  }

  names(): PeerName[] {
    return [...this.#names].sort();
  }

  /**
   * Looks at everyone anew, the sources being these, the nearest first; calls `onStarved` for whose updates have just
   * stopped coming. What a source itself publishes at present nobody brings better.
   */
  look(sources: readonly PeerName[], onStarved: (name: PeerName) => void): void {
    const before = this.#names.size;
    const own = placeOf(this.#self);
    const steps = distance(own, placeOf(sources[0]!));
    const claimed = this.#claimed();
    this.isLacking = false;
    for (const name of this.#followed) {
      if (this.#members.get(name) !== undefined) continue;
      this.#names.add(name);
      this.isLacking ||= claimed.has(name);
    }
    for (const { name, place, live, status } of this.#members.all()) {
      const arrived = status === null ? 0 : this.#inbox.arrived.get(status.origin);
      const lacks = arrived < (status?.published ?? 0) || claimed.has(name);
      // One that has left, and of whom everything is here, needs no repair, unless it did already.
      const isGone = !live && (this.#names.has(name) || status?.state !== 'left' || lacks);
      const starves = live && status !== null && this.#starves(name, status, arrived, onStarved);
      const isOutOfReach = (starves || distance(own, place) < steps) && !sources.includes(name);
      if (isGone || (live && (isOutOfReach || claimed.has(name)))) {
        this.#names.add(name);
        this.isLacking ||= lacks;
      } else {
        this.#names.delete(name);
      }
    }
    if (this.#names.size > before) this.more.notify();
  }

  /** Peers of whose origins others hold more; the present one of a live peer is left to its own word. */
  #claimed(): Set<PeerName> {
    const nowMs = this.#clock.nowMs();
    const names = new Set<PeerName>();
    for (const [origin, { sequence, untilMs }] of this.#claims) {
      const { live, status } = this.#members.get(peerOf(origin)) ?? {};
      if (this.#inbox.arrived.get(origin) >= sequence || untilMs <= nowMs) this.#claims.delete(origin);
      else if (!live || (status && status.origin !== origin)) names.add(peerOf(origin));
    }
    return names;
  }

  #shortageOf(name: PeerName, origin: OriginKey): Shortage | undefined {
    const shortage = this.#shortages.get(name);
    return shortage?.origin === origin ? shortage : undefined;
  }

  /** Whether a live peer's updates do not come by relays. */
  #starves(name: PeerName, status: Status, arrived: number, onStarved: (name: PeerName) => void): boolean {
    const { origin, published } = status;
    const nowMs = this.#clock.nowMs();
    const shortage = this.#shortageOf(name, origin);
    if (shortage !== undefined && shortage.wanted !== null) {
      shortage.suppliedMs = arrived >= shortage.wanted ? (shortage.suppliedMs ?? nowMs) : null;
      if (shortage.suppliedMs === null || nowMs - shortage.suppliedMs < SUPPLIED_MS) return true;
    } else if (arrived < published) {
      if (shortage === undefined) {
        this.#shortages.set(name, { origin, arrived, sinceMs: nowMs, wanted: null, suppliedMs: null });
      } else if (shortage.arrived !== arrived) {
        shortage.arrived = arrived;
        shortage.sinceMs = nowMs;
      } else if (nowMs - shortage.sinceMs >= this.patienceMs) {
        shortage.wanted = published;
        onStarved(name);
        return true;
      }
      return false;
    }
    this.#shortages.delete(name);
    return false;
  }
}
