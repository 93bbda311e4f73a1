import type { Status } from '../../protocols/status/messages.ts';
import { ringDistance, ringPosition, type Scope } from '../../protocols/updates/scope.ts';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import { Notifier } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { Members } from '../membership/members.ts';
import type { DelayMeter } from '../progress/delay-meter.ts';
import type { Inbox } from './inbox.ts';

/**
 * A live peer counts as starved if its status lists updates that this peer lacks, and none of them arrives for this
 * long.
 */
export const STARVED_MS = 5_000;
/**
 * The timeout grows to this multiple of the current update delay. If all updates are late, requesting them again would
 * only add to the congestion.
 */
const STARVED_DELAYS = 3;
/**
 * The cap on the timeout. A wrong clock or old updates can inflate the delay, and a leaving peer waits only this long.
 */
export const MAX_STARVED_MS = 15_000;
/** Repair continues this long after the missing updates arrive, so that a peer does not flap between feeds. */
const SUPPLIED_MS = 10_000;
/** A claim that another peer has more updates expires after this long, because the claimant may be dead or lying. */
export const CLAIM_MS = 30_000;
/** The maximum number of claims, because a malicious peer can invent origins. */
const MAX_CLAIMS = 1024;

/** Tracks a live peer that has published more updates than this peer has received. */
interface Shortage {
  /** The origin that the counts refer to. A restarted peer has a new origin and counts from zero. */
  readonly origin: OriginKey;
  /** The number of updates received from the origin. */
  arrived: number;
  /** The time at which `arrived` last changed. */
  sinceMs: number;
  /** The number of updates that the peer had published when it became starved, or null if it is not starved yet. */
  wanted: number | null;
  /** The time at which the `wanted` updates had all arrived, or null if they have not. */
  suppliedMs: number | null;
}

export interface RepairComponents {
  readonly clock: Clock;
  readonly members: Members;
  readonly inbox: Inbox;
  readonly delays: Pick<DelayMeter, 'delayMs'>;
}

/** A report that another peer has an origin's updates up to `sequence`. */
interface Claim {
  readonly sequence: number;
  readonly untilMs: number;
}

/**
 * Tracks the peers whose updates must be requested explicitly because gossip does not deliver them:
 *
 * - peers that have left or died,
 * - peers that lie on the ring between this peer and its nearest source,
 * - starved peers, whose announced updates have stopped arriving,
 * - peers with an earlier origin from which others have more updates.
 */
export class Repair {
  /** Notified when another peer needs repair. */
  readonly more = new Notifier();
  /** Whether any peer under repair is known to have published updates that this peer lacks. */
  isLacking = false;
  readonly #components: RepairComponents;
  readonly #self: PeerName;
  readonly #followed = new Set<PeerName>();
  readonly #names = new Set<PeerName>();
  readonly #shortages = new Map<PeerName, Shortage>();
  readonly #claims = new Map<OriginKey, Claim>();

  constructor(components: RepairComponents, self: PeerName) {
    this.#components = components;
    this.#self = self;
  }

  /** How long a source may deliver nothing, although updates exist, before it is considered faulty. */
  get timeoutMs(): number {
    return Math.min(MAX_STARVED_MS, Math.max(STARVED_MS, STARVED_DELAYS * this.#components.delays.delayMs));
  }

  /** Requests the updates of `name` through repair until that peer becomes a member. */
  follow(name: PeerName): void {
    if (this.#followed.size < MAX_PEERS) this.#followed.add(name);
  }

  /** Records that another peer has updates from `origin` up to `sequence` that this peer lacks. */
  recordClaim(origin: OriginKey, sequence: number): void {
    const name = peerOf(origin);
    if (this.#components.members.get(name) === undefined) this.follow(name);
    const known = this.#claims.get(origin);
    if (known === undefined && this.#claims.size >= MAX_CLAIMS) return;
    const untilMs = this.#components.clock.nowMs() + CLAIM_MS;
    this.#claims.set(origin, { sequence: Math.max(sequence, known?.sequence ?? 0), untilMs });
    // Wake the repair loop, which may have backed off.
    if (known === undefined && this.#names.has(name)) this.more.notify();
  }

  /** Marks a live peer as starved immediately, because its relay can no longer deliver its updates. */
  starve(name: PeerName): void {
    const status = this.#components.members.get(name)?.status ?? null;
    if (status === null) return;
    const { origin, published } = status;
    const known = this.#shortageOf(name, origin);
    const shortage = known ?? {
      origin,
      arrived: 0,
      sinceMs: this.#components.clock.nowMs(),
      wanted: null,
      suppliedMs: null,
    };
    shortage.wanted ??= published;
    this.#shortages.set(name, shortage);
  }

  /** Whether `scope` contains only peers that are under repair. */
  hasAll(scope: Scope): boolean {
    return !('arc' in scope) && scope.every((name) => this.#names.has(name));
  }

  names(): PeerName[] {
    return [...this.#names].sort();
  }

  /**
   * Recomputes which peers need repair, and calls `onStarved` for each newly starved peer. `sources` lists the current
   * sources, nearest first. A source's own current updates are never fetched from another neighbor, because the source
   * is their best provider.
   */
  refresh(sources: readonly PeerName[], onStarved: (name: PeerName) => void): void {
    const before = this.#names.size;
    const own = ringPosition(this.#self);
    const steps = ringDistance(own, ringPosition(sources[0]!));
    const claimed = this.#claimed();
    this.isLacking = false;
    for (const name of this.#followed) {
      if (this.#components.members.get(name) !== undefined) continue;
      this.#names.add(name);
      this.isLacking ||= claimed.has(name);
    }
    for (const { name, place, live, status } of this.#components.members.all()) {
      const arrived = status === null ? 0 : this.#components.inbox.arrived.get(status.origin);
      const lacks = arrived < (status?.published ?? 0) || claimed.has(name);
      // A peer that left gracefully needs no repair if all its updates have arrived, unless it was already under
      // repair.
      const isGone = !live && (this.#names.has(name) || status?.state !== 'left' || lacks);
      const starves = live && status !== null && this.#starves(name, status, arrived, onStarved);
      const isOutOfReach = (starves || ringDistance(own, place) < steps) && !sources.includes(name);
      if (isGone || (live && (isOutOfReach || claimed.has(name)))) {
        this.#names.add(name);
        this.isLacking ||= lacks;
      } else {
        this.#names.delete(name);
      }
    }
    if (this.#names.size > before) this.more.notify();
  }

  /**
   * Returns the peers with unmet claims. Ignores the current origin of a live peer, whose own status is authoritative.
   */
  #claimed(): Set<PeerName> {
    const nowMs = this.#components.clock.nowMs();
    const names = new Set<PeerName>();
    for (const [origin, { sequence, untilMs }] of this.#claims) {
      const { live, status } = this.#components.members.get(peerOf(origin)) ?? {};
      if (this.#components.inbox.arrived.get(origin) >= sequence || untilMs <= nowMs) this.#claims.delete(origin);
      else if (!live || (status && status.origin !== origin)) names.add(peerOf(origin));
    }
    return names;
  }

  #shortageOf(name: PeerName, origin: OriginKey): Shortage | undefined {
    const shortage = this.#shortages.get(name);
    return shortage?.origin === origin ? shortage : undefined;
  }

  /** Updates the shortage of a live peer, and returns whether that peer is starved. */
  #starves(name: PeerName, status: Status, arrived: number, onStarved: (name: PeerName) => void): boolean {
    const { origin, published } = status;
    const nowMs = this.#components.clock.nowMs();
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
      } else if (nowMs - shortage.sinceMs >= this.timeoutMs) {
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
