import type { Network } from '../../protocols/network.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { type Rate, RateLimit } from '../../src/support/rate-limit.ts';
import type { Dialer } from './dialer.ts';
import type { FingerTable } from './finger-table.ts';
import type { Members } from './members.ts';

/** Of each class of distance so many are dialed at most, the next one where the one before it was not reached. */
const DIALED_PER_CLASS = 2;
/**
 * Where there are neighbors enough. Until those whom the others have joined are relieved, they relay for all: it must not
 * take a minute.
 */
const BETTERMENTS: Rate = { perSecond: 0.5, burst: 2 };
/**
 * And only once nobody has come or gone for this long. As a swarm grows, who comes first in a class changes all the time:
 * 64 peers that started together on two processors made 32 connections each, and began after 65 s instead of 38.
 */
export const CALM_MS = 3_000;
/** Where there is never calm this is how long a peer waits for it before each. */
export const CHURN_PATIENCE_MS = 30_000;
/** Of the peers that are gone without a word, or are not heard of of late, so many of each are dialed at a time. */
const CALLED = 4;
/** Connections beyond which those that nobody uses are ended: in a swarm of any size each finger is used by as many. */
export const MAX_IDLE_NEIGHBORS = 32;
/** Time for a new neighbor to subscribe. */
export const IDLE_MS = 10_000;

export interface NeighborsComponents {
  readonly network: Network;
  readonly clock: Clock;
  readonly members: Members;
  readonly dialer: Dialer;
  readonly exchange: {
    /** Null where everybody is to be connected. */
    readonly fingerTable: FingerTable | null;
    /** Whether updates pass between this peer and that one. */
    isInUse(peer: PeerName): boolean;
  };
}

/** Keeps a peer connected: to everybody or, where it has fingers, to these and to those whose finger it is. */
export class Neighbors {
  readonly #components: NeighborsComponents;
  readonly #planned: number;
  /** When each connection was last in use. */
  readonly #usedMs = new Map<PeerName, number>();
  readonly #betterments = new RateLimit(BETTERMENTS);
  /** When it last looked for a better one, or first wanted to. */
  #betteredMs: number | null = null;

  /** @param planned peers of the run, this one included */
  constructor(components: NeighborsComponents, planned: number) {
    this.#components = components;
    this.#planned = planned;
  }

  /**
   * Call at intervals.
   *
   * @param join addresses that lead into the run: where peers are missing, somebody may have come there
   */
  tend(join: readonly string[]): void {
    const { members, dialer, exchange } = this.#components;
    const { fingerTable } = exchange;
    // Nobody else joins the halves of a network that fell apart, or brings back a peer that has lost everybody.
    const lost =
      fingerTable === null ? members.lost() : [...members.quiet().slice(0, CALLED), ...members.lost().slice(0, CALLED)];
    for (const { name, addresses } of lost) {
      dialer.seek(name, addresses);
      // Somebody else may have taken its place: a peer that was started anew without its state.
      if (dialer.missed(name)) dialer.call(addresses.map(withoutName));
    }
    // Where everybody is to be connected, who was heard of by others may still not be.
    if (fingerTable === null) {
      for (const { name, status } of members.live()) dialer.seek(name, status?.addresses ?? []);
    }
    if (members.contributing() < this.#planned) dialer.call(join);
    if (fingerTable === null) return;
    this.#reach(fingerTable);
    this.#endIdle(fingerTable);
  }

  #reach(fingerTable: FingerTable): void {
    const { members, dialer, network } = this.#components;
    const classes = fingerTable.classes();
    const isConnected = (name: PeerName) => network.connected.has(name);
    const areEnough = () => classes.flat().filter(isConnected).length >= classes.length;
    for (const names of classes) {
      for (const name of names.slice(0, DIALED_PER_CLASS)) {
        if (isConnected(name)) break;
        const isServed = () => names.some(isConnected) || areEnough();
        const mayDial = !dialer.seeks(name) && (!isServed() || this.#betters());
        if (mayDial) dialer.seek(name, members.get(name)?.status?.addresses ?? []);
        if (!dialer.missed(name)) break;
      }
    }
  }

  /** Whether it is time to look for a better neighbor than there is. */
  #betters(): boolean {
    const { clock, members } = this.#components;
    const nowMs = clock.nowMs();
    this.#betteredMs ??= nowMs;
    const isTime = nowMs - members.changedMs >= CALM_MS || nowMs - this.#betteredMs >= CHURN_PATIENCE_MS;
    if (!isTime || !this.#betterments.allows('', nowMs)) return false;
    this.#betteredMs = nowMs;
    return true;
  }

  /** Those that have been idle for longest go first. */
  #endIdle(fingerTable: FingerTable): void {
    const { clock, network, exchange } = this.#components;
    const nowMs = clock.nowMs();
    const wanted = new Set(fingerTable.classes().map(([first]) => first));
    for (const name of this.#usedMs.keys()) if (!network.connected.has(name)) this.#usedMs.delete(name);
    for (const name of network.connected) {
      if (!this.#usedMs.has(name) || wanted.has(name) || exchange.isInUse(name)) this.#usedMs.set(name, nowMs);
    }
    const idle = [...this.#usedMs].filter(([, usedMs]) => nowMs - usedMs >= IDLE_MS).sort(([, a], [, b]) => a - b);
    const surplus = Math.max(0, network.connected.size - MAX_IDLE_NEIGHBORS);
    for (const [name] of idle.slice(0, surplus)) network.disconnect(name);
  }
}

/** An address at which whoever is there will do. */
function withoutName(address: string): string {
  return address.replace(/\/p2p\/[^/]+$/, '');
}
