import type { Hello } from '../../protocols/hello/hello.ts';
import type { Network } from '../../protocols/network.ts';
import type { Status } from '../../protocols/status/messages.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { PeriodicTasks } from '../../src/support/periodic-tasks.ts';
import { Dialer } from './dialer.ts';
import { MAX_MEMBERS, type Members } from './members.ts';
import { PeerBans } from './peer-bans.ts';

/** Before a hello that got lost is asked for again; doubles while none comes, up to a minute. */
const REGREET_MS = 1_000;
const MAX_REGREET_MS = 60_000;
/**
 * Peers that are followed on the word of others, for they left before this one came: each costs a subscription now and
 * then at everyone else, and names are free to make up.
 */
export const MAX_MENTIONED = 64;

export interface ConnectorInit {
  /** Whether everybody is to be connected, and so is dialed when heard of. */
  readonly dialsAll: boolean;
  /** Whether any of the first so many updates of an origin is missing here; none ever is of the one that this peer publishes under. */
  readonly lacks: (origin: OriginKey, sequence: number) => boolean;
  readonly onAdmitted: (peer: PeerName) => void;
  /** An admitted peer holds so many updates of one that may have left before this one came, or of this one's former processes. */
  readonly onMentioned: (origin: OriginKey, sequence: number) => void;
  /** A peer was turned away, with the reason. */
  readonly onRefused: (peer: PeerName, error: MurmurError) => void;
  /** A peer is there and cannot be dialed: what it says and publishes comes through others. */
  readonly onOutOfReach: (peer: PeerName) => void;
  /** A peer is not talked to for `BAN_MS`, for it has broken the protocols too often. */
  readonly onBanned: (peer: PeerName) => void;
}

/** How peers come to know each other: a hello on every connection, and a dial to whoever is known from others alone. */
export class Connector {
  readonly #network: Network;
  readonly #hello: Hello;
  readonly #members: Members;
  readonly #init: ConnectorInit;
  readonly #peerBans: PeerBans;
  /** Hellos in a row that each connected peer has not answered. */
  readonly #unanswered = new Map<PeerName, number>();
  readonly #mentioned = new Set<PeerName>();
  readonly #admitted = new Set<PeerName>();
  readonly #meeting = new Map<PeerName, Promise<void>>();
  /** Of each peer that is to be asked for its hello again, what takes that back. */
  readonly #regreets = new Map<PeerName, () => void>();
  readonly #tasks: PeriodicTasks;
  /** Connects to those who are known and not connected. */
  readonly dialer: Dialer;

  /** Listens for connections: create it before the network starts. */
  constructor(components: { network: Network; hello: Hello; clock: Clock; members: Members }, init: ConnectorInit) {
    this.#network = components.network;
    this.#hello = components.hello;
    this.#members = components.members;
    this.#init = init;
    this.#peerBans = new PeerBans(components.clock);
    this.#tasks = new PeriodicTasks(components.clock);
    this.dialer = new Dialer(components, {
      onRelayed: init.onAdmitted,
      // Where peers need no connection, nobody misses one.
      onOutOfReach: (peer) => init.dialsAll && init.onOutOfReach(peer),
      bans: (peer) => this.#peerBans.bans(peer),
    });
    this.#network.onConnection((peer, connected) => {
      if (!connected) this.#forget(peer);
      else if (this.#peerBans.met(peer)) this.#ban(peer);
      else if (this.#peerBans.bans(peer)) this.#network.disconnect(peer);
      else this.#introduce(peer);
    });
  }

  admits(peer: PeerName): boolean {
    return this.#admitted.has(peer);
  }

  /** Whether it admits the peer once their hello is over: of two that meet, one knows the other first, and asks it for something. */
  async admitsSoon(peer: PeerName): Promise<boolean> {
    await this.#meeting.get(peer)?.catch(() => {});
    return this.admits(peer);
  }

  /** A message of `peer` broke its format or its protocol; after too many it is sent away. */
  offended(peer: PeerName): void {
    if (this.#peerBans.offended(peer)) this.#ban(peer);
  }

  /** Has nothing to do with a peer any more, however it behaves. */
  expel(peer: PeerName): void {
    this.#peerBans.expel(peer);
    this.#forget(peer);
    this.#network.disconnect(peer);
  }

  /** Asks a connected peer which run it is in, and admits it. Throws what `Hello.greet` throws. */
  meet(peer: PeerName): Promise<void> {
    const meeting = this.#meeting.get(peer) ?? this.#greet(peer).finally(() => this.#meeting.delete(peer));
    this.#meeting.set(peer, meeting);
    return meeting;
  }

  async #greet(peer: PeerName): Promise<void> {
    await this.#hello.greet(peer);
    if (this.#admitted.has(peer) || !this.#network.connected.has(peer)) return;
    if (!this.#members.admit(peer)) {
      const problem = `is one more than the ${MAX_MEMBERS} that are kept in mind`;
      throw new MurmurError({ code: 'MESSAGE_INVALID', message: 'hello', field: 'peer', problem });
    }
    this.#admitted.add(peer);
    this.#unanswered.delete(peer);
    this.#init.onAdmitted(peer);
  }

  /** A status came by gossip: its author may be new here, and so may those be whose updates it holds. */
  heard(from: PeerName, status: Status): void {
    if (this.#peerBans.bans(from)) return;
    this.#members.heard(from, status);
    if (this.#members.get(from) !== undefined) for (const entry of status.vector ?? []) this.mention(...entry);
    if (this.#init.dialsAll && status.state !== 'left') this.dialer.seek(from, status.addresses);
  }

  /**
   * An admitted peer holds so many updates of an origin. What a former process of this peer published, and nobody else
   * brings, it has to ask for itself.
   */
  mention(origin: OriginKey, sequence: number): void {
    if (!this.#init.lacks(origin, sequence)) return;
    const peer = peerOf(origin);
    if (peer !== this.#network.self && !this.#isWelcome(peer)) return;
    this.#init.onMentioned(origin, sequence);
  }

  /** Whether it is a member, or among the few others that are followed on the word of others. */
  #isWelcome(peer: PeerName): boolean {
    if (this.#members.get(peer) !== undefined) return true;
    if (this.#mentioned.size < MAX_MENTIONED) this.#mentioned.add(peer);
    return this.#mentioned.has(peer);
  }

  stop(): void {
    this.#tasks.stop();
    this.dialer.stop();
  }

  #ban(peer: PeerName): void {
    this.#forget(peer);
    this.#network.disconnect(peer);
    this.#init.onBanned(peer);
  }

  #forget(peer: PeerName): void {
    this.#admitted.delete(peer);
    this.#unanswered.delete(peer);
    this.#regreets.get(peer)?.();
    this.#regreets.delete(peer);
    this.#members.disconnected(peer);
  }

  /** Meets a peer that has connected; again, where its hello got lost. */
  #introduce(peer: PeerName): void {
    if (this.#tasks.stopped || this.#admitted.has(peer) || !this.#network.connected.has(peer)) return;
    this.meet(peer).catch((error) => {
      if (!isFailure(error)) throw error;
      const lost = error.code === 'STREAM_CLOSED' || error.code === 'TIMED_OUT';
      if (lost) this.#regreet(peer, error);
      else this.#refuse(peer, error);
    });
  }

  /** Asks again, ever more seldom; of a peer that is there and never answers it is told once. */
  #regreet(peer: PeerName, error: MurmurError): void {
    const times = this.#unanswered.get(peer) ?? 0;
    if (error.code === 'TIMED_OUT' && times === 0) this.#init.onRefused(peer, error);
    // A new connection begins with a hello of its own.
    if (!this.#network.connected.has(peer)) return;
    this.#unanswered.set(peer, times + 1);
    this.#regreets.get(peer)?.();
    const waitMs = Math.min(MAX_REGREET_MS, REGREET_MS * 2 ** Math.min(times, 16));
    this.#regreets.set(
      peer,
      this.#tasks.after(waitMs, () => {
        this.#regreets.delete(peer);
        this.#introduce(peer);
      }),
    );
  }

  #refuse(peer: PeerName, error: MurmurError): void {
    this.#init.onRefused(peer, error);
    this.offended(peer);
  }
}
