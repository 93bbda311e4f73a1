import type { Network } from '../../protocols/network.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { type FailureCode, isFailure } from '../../src/support/errors.ts';
import { PeriodicTasks } from '../../src/support/periodic-tasks.ts';
import { MAX_MEMBERS, type Members } from './members.ts';

/** The peer with the lower name dials first; the other tries this much later, in case only it can reach the first. */
const SECOND_DIAL_MS = 2_000;
/** What a peer publishes that does not answer a dial for so long comes through others, until it does. */
const RELAYED_AFTER_MS = 1_000;
/** Peers dialed at a time that only others told of: anybody can make them up. */
const MAX_DIALING = 64;
/** Of these, such as were dialed in vain before: however many are not there, newcomers are dialed, too. */
const MAX_REDIALING = 32;
/** Between two attempts to dial the same peer. */
const REDIAL_MS = 3_000;
/** Peers remembered as dialed in vain, and addresses that answered: both are free to make up, so the oldest goes for a newer one. */
const MAX_REMEMBERED = MAX_MEMBERS;

export interface DialerComponents {
  readonly network: Network;
  readonly clock: Clock;
  readonly members: Members;
}

export interface DialerInit {
  /** A peer that cannot be connected to at present is a member by what it says through others. */
  readonly onRelayed: (peer: PeerName) => void;
  /** A peer is there and cannot be dialed. */
  readonly onOutOfReach: (peer: PeerName) => void;
  /** Whether a peer is not to be talked to at present. */
  readonly bans: (peer: PeerName) => boolean;
}

/** Connects to peers that are known from their statuses, and to whoever is at an address. */
export class Dialer {
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #members: Members;
  readonly #init: DialerInit;
  readonly #tasks: PeriodicTasks;
  readonly #dialing = new Set<PeerName>();
  /** Addresses that are being dialed, or were until a moment ago, whoever is there. */
  readonly #calling = new Set<string>();
  /** Who was found at an address, by nothing but that. */
  readonly #found = new Map<string, PeerName>();
  /** Dialed in vain when they were last, the latest last; from when on their statuses tell that they are there. */
  readonly #vain = new Map<PeerName, number>();
  /** Those of them that are there all the same, and were told of. */
  readonly #outOfReach = new Set<PeerName>();

  /** Listens for connections: create it before the network starts. */
  constructor({ network, clock, members }: DialerComponents, init: DialerInit) {
    this.#network = network;
    this.#clock = clock;
    this.#members = members;
    this.#init = init;
    this.#tasks = new PeriodicTasks(clock);
    network.onConnection((peer, connected) => {
      if (!connected) return;
      this.#vain.delete(peer);
      this.#outOfReach.delete(peer);
    });
  }

  /** Dials a peer that is known only from its status. */
  seek(peer: PeerName, addresses: readonly string[]): void {
    if (this.#tasks.stopped || this.#dialing.size >= MAX_DIALING) return;
    if (this.#dialing.has(peer) || this.#network.connected.has(peer) || this.#init.bans(peer)) return;
    if (this.#vain.has(peer) && this.#redialing() >= MAX_REDIALING) return;
    this.#dialing.add(peer);
    const waitMs = this.#network.self < peer ? 0 : SECOND_DIAL_MS;
    this.#tasks.after(waitMs, () => void this.#dial(peer, addresses));
  }

  /** Whether a peer is being dialed, or was until a moment ago. */
  seeks(peer: PeerName): boolean {
    return this.#dialing.has(peer);
  }

  /** Whether a peer was dialed in vain when it was last. */
  missed(peer: PeerName): boolean {
    return this.#vain.has(peer);
  }

  /** Dials addresses, whoever is there; not those where somebody was found who is connected still. */
  call(addresses: readonly string[]): void {
    for (const address of addresses) {
      if (this.#tasks.stopped || this.#calling.has(address) || this.#isAnswered(address)) continue;
      this.#calling.add(address);
      void this.#tryReach(address).then(() => this.#tasks.after(REDIAL_MS, () => this.#calling.delete(address)));
    }
  }

  /** Connects to whoever is at an address, which may be this very peer. Throws what `Network.dial` throws. */
  async reach(address: string, signal?: AbortSignal): Promise<PeerName> {
    const peer = await this.#network.dial(address, signal);
    remember(this.#found, address, peer);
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
    if (!this.#network.connected.has(peer)) this.#miss(peer, startMs);
    this.#tasks.after(REDIAL_MS, () => this.#dialing.delete(peer));
  }

  /** Addresses come from others: a bad one is no failure of ours, and keeps the good ones from nothing. */
  async #tryDial(peer: PeerName, addresses: readonly string[]): Promise<void> {
    const failure = await failureOf(this.#network.dial(addresses));
    if (failure !== 'CONFIG_INVALID' || addresses.length < 2) return;
    for (const address of addresses) if (!this.#network.connected.has(peer)) await this.#tryDial(peer, [address]);
  }

  async #tryReach(address: string): Promise<void> {
    await failureOf(this.reach(address));
  }

  /** A peer was dialed in vain. Who goes on speaking is there, and out of reach: its last statuses before a crash are on their way. */
  #miss(peer: PeerName, startMs: number): void {
    const sinceMs = this.#vain.get(peer) ?? startMs + RELAYED_AFTER_MS;
    remember(this.#vain, peer, sinceMs);
    this.#members.unreachable(peer);
    if (this.#outOfReach.has(peer) || !this.#members.isLive(peer) || this.#members.heardMs(peer)! <= sinceMs) return;
    this.#outOfReach.add(peer);
    this.#init.onOutOfReach(peer);
  }

  #redialing(): number {
    return [...this.#dialing].filter((peer) => this.#vain.has(peer)).length;
  }
}

/** The code of what went wrong in a way that we know; null where nothing did. */
async function failureOf(action: Promise<unknown>): Promise<FailureCode | null> {
  try {
    await action;
    return null;
  } catch (error) {
    if (!isFailure(error)) throw error;
    return error.code;
  }
}

/** As the latest. */
function remember<T>(known: Map<string, T>, name: string, value: T): void {
  known.delete(name);
  known.set(name, value);
  if (known.size > MAX_REMEMBERED) known.delete(known.keys().next().value!);
}
