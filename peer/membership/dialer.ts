import type { Network, NetworkAndClock } from '../../protocols/network.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { type FailureCode, isFailure } from '../../src/support/errors.ts';
import { setNewest } from '../../src/support/set-newest.ts';
import type { Clock } from '../../src/system/clock.ts';
import { PeriodicTasks } from '../../src/system/periodic-tasks.ts';
import { MAX_MEMBERS, type Members } from './members.ts';

/** The peer with the lower name dials first. The other dials after this delay, in case only that direction works. */
const SECOND_DIAL_MS = 2_000;
/** If a dial takes longer than this, the peer's updates are relayed through other peers until it connects. */
const RELAYED_AFTER_MS = 1_000;
/** Maximum number of concurrent dials to peers discovered through gossip, since anyone can invent peers. */
const MAX_DIALING = 64;
/** Maximum number of those dials that are retries, so that unreachable peers cannot crowd out new ones. */
const MAX_REDIALING = 32;
/** Minimum delay between two dials to the same peer. */
const REDIAL_MS = 3_000;
/** Size limit for the maps of failed peers and resolved addresses. The oldest entry is evicted first. */
const MAX_REMEMBERED = MAX_MEMBERS;

export interface DialerComponents extends NetworkAndClock {
  readonly members: Members;
}

export interface DialerInit {
  /** Called when an unreachable peer is admitted on the basis of its relayed status messages. */
  readonly onRelayed: (peer: PeerName) => void;
  /** Called when a live peer cannot be dialed. */
  readonly onOutOfReach: (peer: PeerName) => void;
  /** Returns whether a peer is currently banned. */
  readonly bans: (peer: PeerName) => boolean;
}

/** Dials peers, either by name at the addresses in their status messages, or by address alone. */
export class Dialer {
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #members: Members;
  readonly #init: DialerInit;
  readonly #tasks: PeriodicTasks;
  readonly #dialing = new Set<PeerName>();
  /** Addresses that are being dialed, or were dialed within the last `REDIAL_MS`. */
  readonly #dialingAddresses = new Set<string>();
  /** The peer that last answered at each address dialed without a name. */
  readonly #found = new Map<string, PeerName>();
  /**
   * Peers whose last dial failed, oldest first. Each maps to a time: a status message after it proves that the peer is
   * alive.
   */
  readonly #failed = new Map<PeerName, number>();
  /** Peers that have already been reported as alive but unreachable. */
  readonly #outOfReach = new Set<PeerName>();

  constructor({ network, clock, members }: DialerComponents, init: DialerInit) {
    this.#network = network;
    this.#clock = clock;
    this.#members = members;
    this.#init = init;
    this.#tasks = new PeriodicTasks(clock);
  }

  /** Listens for connections. Call it before the network starts. */
  start(): void {
    this.#network.onConnection((peer, connected) => {
      if (!connected) return;
      this.#failed.delete(peer);
      this.#outOfReach.delete(peer);
    });
  }

  /** Dials a peer at the addresses from its status message, unless it is connected, banned or recently dialed. */
  dialPeer(peer: PeerName, addresses: readonly string[]): void {
    if (this.#tasks.stopped || this.#dialing.size >= MAX_DIALING) return;
    if (this.#dialing.has(peer) || this.#network.connected.has(peer) || this.#init.bans(peer)) return;
    if (this.#failed.has(peer) && this.#redialing() >= MAX_REDIALING) return;
    this.#dialing.add(peer);
    const waitMs = this.#network.self < peer ? 0 : SECOND_DIAL_MS;
    this.#tasks.after(waitMs, () => void this.#dial(peer, addresses));
  }

  /** Returns whether a peer is being dialed, or was dialed within the last `REDIAL_MS`. */
  isDialing(peer: PeerName): boolean {
    return this.#dialing.has(peer);
  }

  /** Returns whether the last dial to a peer failed. */
  lastDialFailed(peer: PeerName): boolean {
    return this.#failed.has(peer);
  }

  /** Dials each address in the background, skipping those whose peer is still connected. */
  dialAddresses(addresses: readonly string[]): void {
    for (const address of addresses) {
      if (this.#tasks.stopped || this.#dialingAddresses.has(address) || this.#isAnswered(address)) continue;
      this.#dialingAddresses.add(address);
      void this.#tryReach(address).then(() =>
        this.#tasks.after(REDIAL_MS, () => this.#dialingAddresses.delete(address)),
      );
    }
  }

  /** Connects to the peer at an address, which may be this peer. Throws the same errors as `Network.dial`. */
  async reach(address: string, signal?: AbortSignal): Promise<PeerName> {
    const peer = await this.#network.dial(address, signal);
    setNewest(this.#found, address, peer, MAX_REMEMBERED);
    return peer;
  }

  stop(): void {
    this.#tasks.stop();
  }

  #isAnswered(address: string): boolean {
    const peer = this.#found.get(address);
    return peer !== undefined && (peer === this.#network.self || this.#network.connected.has(peer));
  }

  async #dial(peer: PeerName, addresses: readonly string[]): Promise<void> {
    if (this.#tasks.stopped || this.#network.connected.has(peer)) return void this.#dialing.delete(peer);
    const startMs = this.#clock.nowMs();
    this.#tasks.after(RELAYED_AFTER_MS, () => {
      if (!this.#network.connected.has(peer) && this.#members.admitUnmet(peer)) this.#init.onRelayed(peer);
    });
    await this.#tryDial(peer, addresses);
    if (!this.#network.connected.has(peer)) this.#recordFailure(peer, startMs);
    this.#tasks.after(REDIAL_MS, () => this.#dialing.delete(peer));
  }

  /** Dials a peer and ignores failures. If one of its addresses is malformed, tries each address separately. */
  async #tryDial(peer: PeerName, addresses: readonly string[]): Promise<void> {
    const failure = await failureOf(this.#network.dial(addresses));
    if (failure !== 'CONFIG_INVALID' || addresses.length < 2) return;
    for (const address of addresses) if (!this.#network.connected.has(peer)) await this.#tryDial(peer, [address]);
  }

  async #tryReach(address: string): Promise<void> {
    await failureOf(this.reach(address));
  }

  /**
   * Records a failed dial, and reports the peer as unreachable if it is still sending status messages. Messages from
   * just after the dial do not count, since they may have been sent before a crash.
   */
  #recordFailure(peer: PeerName, startMs: number): void {
    const sinceMs = this.#failed.get(peer) ?? startMs + RELAYED_AFTER_MS;
    setNewest(this.#failed, peer, sinceMs, MAX_REMEMBERED);
    this.#members.unreachable(peer);
    if (this.#outOfReach.has(peer) || !this.#members.isLive(peer) || this.#members.lastMessageMs(peer)! <= sinceMs)
      return;
    // Without any connection, nothing relays the peer's updates. `SplitWatch` reports that case.
    if (this.#network.connected.size === 0) return;
    this.#outOfReach.add(peer);
    this.#init.onOutOfReach(peer);
  }

  #redialing(): number {
    return [...this.#dialing].filter((peer) => this.#failed.has(peer)).length;
  }
}

/** Awaits `action` and returns its error code, or null on success. Rethrows unexpected errors. */
async function failureOf(action: Promise<unknown>): Promise<FailureCode | null> {
  try {
    await action;
    return null;
  } catch (error) {
    if (!isFailure(error)) throw error;
    return error.code;
  }
}
