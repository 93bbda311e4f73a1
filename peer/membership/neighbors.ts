import type { NetworkAndClock } from '../../protocols/network.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { type Rate, RateLimit } from '../../src/support/rate-limit.ts';
import type { Dialer } from './dialer.ts';
import type { FingerTable } from './finger-table.ts';
import type { Members } from './members.ts';

/** Maximum number of peers dialed per distance bucket. The second is tried only if the first is unreachable. */
const DIALS_PER_BUCKET = 2;
/**
 * Rate limit on dialing preferred neighbors once there are enough neighbors. It cannot be much lower, because the
 * bootstrap peers relay for the whole swarm until better neighbors replace them.
 */
const UPGRADE_RATE: Rate = { perSecond: 0.5, burst: 2 };
/**
 * Preferred neighbors are dialed only after membership has been stable for this long, because they keep changing while
 * a swarm grows. Dialing each of them would slow the start with connections that are never used.
 */
export const STABLE_MS = 3_000;
/** If membership never stabilizes, a preferred neighbor is dialed after this long anyway. */
export const CHURN_TIMEOUT_MS = 30_000;
/** Number of lost peers, and of overdue peers, that are dialed at a time. */
const MAX_REDIALS = 4;
/**
 * Above this many connections, idle ones are closed. The limit is constant because the number of subscribers per peer
 * does not grow with the swarm.
 */
export const MAX_IDLE_NEIGHBORS = 32;
/** A connection is idle after this long without use, which gives a new neighbor time to subscribe. */
export const IDLE_MS = 10_000;

export interface NeighborsComponents extends NetworkAndClock {
  readonly members: Members;
  readonly dialer: Dialer;
  readonly exchange: {
    /** Null for the direct topology. */
    readonly fingerTable: FingerTable | null;
    /** Returns whether updates flow between this peer and `peer`, in either direction. */
    isInUse(peer: PeerName): boolean;
  };
}

/** Maintains a peer's connections: to all peers in the direct topology, or to its neighbors in the gossip topology. */
export class Neighbors {
  readonly #components: NeighborsComponents;
  readonly #planned: number;
  /** Time at which each connection was last in use. */
  readonly #usedMs = new Map<PeerName, number>();
  readonly #upgrades = new RateLimit(UPGRADE_RATE);
  /** Time of the last dial to a preferred neighbor, or of the first time that one was wanted. */
  #lastUpgradeMs: number | null = null;

  /** @param planned planned number of peers, including this one */
  constructor(components: NeighborsComponents, planned: number) {
    this.#components = components;
    this.#planned = planned;
  }

  /**
   * Dials missing peers and closes idle connections. Call periodically.
   *
   * @param join the join addresses, which are redialed while the swarm has fewer peers than planned
   */
  maintain(join: readonly string[]): void {
    const { members, dialer, exchange } = this.#components;
    const { fingerTable } = exchange;
    // Redialing lost peers is the only way to heal a network partition or reconnect an isolated peer.
    const lost =
      fingerTable === null
        ? members.lost()
        : [...members.overdue().slice(0, MAX_REDIALS), ...members.lost().slice(0, MAX_REDIALS)];
    for (const { name, addresses } of lost) {
      dialer.dialPeer(name, addresses);
      // A peer that restarted without its state has the same address but a new name.
      if (dialer.lastDialFailed(name)) dialer.dialAddresses(addresses.map(withoutName));
    }
    // In the direct topology, also dial members that are known only through other peers.
    if (fingerTable === null) {
      for (const { name, status } of members.live()) dialer.dialPeer(name, status?.addresses ?? []);
    }
    if (members.contributing() < this.#planned) dialer.dialAddresses(join);
    if (fingerTable === null) return;
    this.#dialFingers(fingerTable);
    this.#closeIdle(fingerTable);
  }

  #dialFingers(fingerTable: FingerTable): void {
    const { members, dialer, network } = this.#components;
    const classes = fingerTable.buckets();
    const isConnected = (name: PeerName) => network.connected.has(name);
    const areEnough = () => classes.flat().filter(isConnected).length >= classes.length;
    for (const names of classes) {
      for (const name of names.slice(0, DIALS_PER_BUCKET)) {
        if (isConnected(name)) break;
        // No other neighbor can replace the next peer on the ring, without which relays form cycles.
        const isServed = () => names !== classes[0] && (names.some(isConnected) || areEnough());
        const mayDial = !dialer.isDialing(name) && (!isServed() || this.#mayUpgrade());
        if (mayDial) dialer.dialPeer(name, members.get(name)?.status?.addresses ?? []);
        if (!dialer.lastDialFailed(name)) break;
      }
    }
  }

  /** Returns whether a preferred neighbor may be dialed now, and if so, counts the dial against the rate limit. */
  #mayUpgrade(): boolean {
    const { clock, members } = this.#components;
    const nowMs = clock.nowMs();
    this.#lastUpgradeMs ??= nowMs;
    const isTime = nowMs - members.changedMs >= STABLE_MS || nowMs - this.#lastUpgradeMs >= CHURN_TIMEOUT_MS;
    if (!isTime || !this.#upgrades.allows('', nowMs)) return false;
    this.#lastUpgradeMs = nowMs;
    return true;
  }

  /** Closes surplus idle connections, starting with those idle the longest. */
  #closeIdle(fingerTable: FingerTable): void {
    const { clock, network, exchange } = this.#components;
    const nowMs = clock.nowMs();
    const wanted = new Set(fingerTable.buckets().map(([first]) => first));
    for (const name of this.#usedMs.keys()) if (!network.connected.has(name)) this.#usedMs.delete(name);
    for (const name of network.connected) {
      if (!this.#usedMs.has(name) || wanted.has(name) || exchange.isInUse(name)) this.#usedMs.set(name, nowMs);
    }
    const idle = [...this.#usedMs].filter(([, usedMs]) => nowMs - usedMs >= IDLE_MS).sort(([, a], [, b]) => a - b);
    const surplus = Math.max(0, network.connected.size - MAX_IDLE_NEIGHBORS);
    for (const [name] of idle.slice(0, surplus)) network.disconnect(name);
  }
}

/** Strips the peer ID from an address, so that dialing it accepts any peer. */
function withoutName(address: string): string {
  return address.replace(/\/p2p\/[^/]+$/, '');
}
