import type { Hello } from '../../protocols/hello/hello.ts';
import type { Network } from '../../protocols/network.ts';
import type { Status } from '../../protocols/status/messages.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import { invalidMessage, isFailure, type MurmurError } from '../../src/support/errors.ts';
import type { Clock } from '../../src/system/clock.ts';
import { PeriodicTasks } from '../../src/system/periodic-tasks.ts';
import { Dialer } from './dialer.ts';
import { MAX_MEMBERS, type Members } from './members.ts';
import { PeerBans } from './peer-bans.ts';

/** Initial delay before retrying a failed handshake. The delay doubles on each failure, up to a minute. */
const HANDSHAKE_RETRY_MS = 1_000;
const MAX_HANDSHAKE_RETRY_MS = 60_000;
/**
 * Maximum number of peers known only from other peers' version vectors, typically because they left before this peer
 * joined. The limit is needed because each one causes occasional subscriptions to every other peer, and an attacker can
 * invent names.
 */
export const MAX_MENTIONED = 64;

export interface ConnectorInit {
  /** True for the direct topology, in which every discovered peer is dialed. */
  readonly dialsAll: boolean;
  /** Returns whether this peer is missing any of an origin's first `sequence` updates. False for its current origin. */
  readonly lacks: (origin: OriginKey, sequence: number) => boolean;
  readonly onAdmitted: (peer: PeerName) => void;
  /**
   * Called when an admitted peer has updates that this peer lacks. They may come from a peer that has left, or from
   * this peer before a restart.
   */
  readonly onMentioned: (origin: OriginKey, sequence: number) => void;
  /** Called when a handshake with a peer is rejected or times out. */
  readonly onRefused: (peer: PeerName, error: MurmurError) => void;
  /** Called when a live peer cannot be dialed, so that its messages have to be relayed by other peers. */
  readonly onOutOfReach: (peer: PeerName) => void;
  /** Called when a peer is banned for `BAN_MS` after repeated protocol violations. */
  readonly onBanned: (peer: PeerName) => void;
}

/** Admits peers to the swarm: runs the handshake on every connection, and dials peers discovered through gossip. */
export class Connector {
  readonly #network: Network;
  readonly #hello: Hello;
  readonly #members: Members;
  readonly #init: ConnectorInit;
  readonly #peerBans: PeerBans;
  /** Number of consecutive failed handshakes for each connected peer. */
  readonly #failedHandshakes = new Map<PeerName, number>();
  readonly #mentioned = new Set<PeerName>();
  readonly #admitted = new Set<PeerName>();
  readonly #handshakes = new Map<PeerName, Promise<void>>();
  /** For each peer with a scheduled handshake retry, the function that cancels the retry. */
  readonly #retries = new Map<PeerName, () => void>();
  readonly #tasks: PeriodicTasks;
  /** Dials peers that are known but not connected. */
  readonly dialer: Dialer;

  constructor(components: { network: Network; hello: Hello; clock: Clock; members: Members }, init: ConnectorInit) {
    this.#network = components.network;
    this.#hello = components.hello;
    this.#members = components.members;
    this.#init = init;
    this.#peerBans = new PeerBans(components.clock);
    this.#tasks = new PeriodicTasks(components.clock);
    this.dialer = new Dialer(components, {
      onRelayed: init.onAdmitted,
      // An unreachable peer is only worth reporting in the direct topology.
      onOutOfReach: (peer) => init.dialsAll && init.onOutOfReach(peer),
      bans: (peer) => this.#peerBans.isBanned(peer),
    });
  }

  /** Listens for connections. Call it before the network starts. */
  start(): void {
    this.dialer.start();
    this.#network.onConnection((peer, connected) => {
      if (!connected) this.#forget(peer);
      else if (this.#peerBans.recordConnection(peer)) this.#ban(peer);
      else if (this.#peerBans.isBanned(peer)) this.#network.disconnect(peer);
      else this.#startHandshake(peer);
    });
  }

  admits(peer: PeerName): boolean {
    return this.#admitted.has(peer);
  }

  /**
   * Like `admits`, but first waits for a handshake in progress. The remote peer may finish its side of the handshake
   * first and send a request right away.
   */
  async admitsSoon(peer: PeerName): Promise<boolean> {
    await this.#handshakes.get(peer)?.catch(() => {});
    return this.admits(peer);
  }

  /** Records a protocol violation by `peer`, and bans it after too many. */
  recordViolation(peer: PeerName): void {
    if (this.#peerBans.recordViolation(peer)) this.#ban(peer);
  }

  /** Disconnects a peer and bans it permanently. */
  expel(peer: PeerName): void {
    this.#peerBans.expel(peer);
    this.#forget(peer);
    this.#network.disconnect(peer);
  }

  /** Runs the handshake with a connected peer and admits it. Throws the same errors as `Hello.greet`. */
  handshake(peer: PeerName): Promise<void> {
    const pending = this.#handshakes.get(peer) ?? this.#greet(peer).finally(() => this.#handshakes.delete(peer));
    this.#handshakes.set(peer, pending);
    return pending;
  }

  async #greet(peer: PeerName): Promise<void> {
    await this.#hello.greet(peer);
    if (this.#admitted.has(peer) || !this.#network.connected.has(peer)) return;
    if (!this.#members.admit(peer))
      throw invalidMessage('hello', 'peer', `the swarm already has the maximum of ${MAX_MEMBERS} members`);
    this.#admitted.add(peer);
    this.#failedHandshakes.delete(peer);
    this.#init.onAdmitted(peer);
  }

  /** Handles a status message, which may reveal a new peer or origins whose updates this peer lacks. */
  onStatus(from: PeerName, status: Status): void {
    if (this.#peerBans.isBanned(from)) return;
    this.#members.onStatus(from, status);
    if (this.#members.get(from) !== undefined) for (const entry of status.vector ?? []) this.mention(...entry);
    if (this.#init.dialsAll && status.state !== 'left') this.dialer.dialPeer(from, status.addresses);
  }

  /**
   * Records that an admitted peer has `sequence` updates from `origin`. This includes this peer's own origins from
   * before a restart, whose updates no regular feed delivers.
   */
  mention(origin: OriginKey, sequence: number): void {
    if (!this.#init.lacks(origin, sequence)) return;
    const peer = peerOf(origin);
    if (peer !== this.#network.self && !this.#shouldFollow(peer)) return;
    this.#init.onMentioned(origin, sequence);
  }

  /** Returns whether to fetch a peer's updates: always for members, and for up to `MAX_MENTIONED` other peers. */
  #shouldFollow(peer: PeerName): boolean {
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
    this.#failedHandshakes.delete(peer);
    this.#retries.get(peer)?.();
    this.#retries.delete(peer);
    this.#members.disconnected(peer);
  }

  /** Starts the handshake with a connected peer, and schedules a retry if it gets no response. */
  #startHandshake(peer: PeerName): void {
    if (this.#tasks.stopped || this.#admitted.has(peer) || !this.#network.connected.has(peer)) return;
    this.handshake(peer).catch((error) => {
      if (!isFailure(error)) throw error;
      const lost = error.code === 'STREAM_CLOSED' || error.code === 'TIMED_OUT';
      if (lost) this.#retryHandshake(peer, error);
      else this.#refuse(peer, error);
    });
  }

  /** Retries a handshake with exponential backoff. A timeout is reported only on the first attempt. */
  #retryHandshake(peer: PeerName, error: MurmurError): void {
    const times = this.#failedHandshakes.get(peer) ?? 0;
    if (error.code === 'TIMED_OUT' && times === 0) this.#init.onRefused(peer, error);
    // No retry is needed after a disconnect, because a new connection starts its own handshake.
    if (!this.#network.connected.has(peer)) return;
    this.#failedHandshakes.set(peer, times + 1);
    this.#retries.get(peer)?.();
    const waitMs = Math.min(MAX_HANDSHAKE_RETRY_MS, HANDSHAKE_RETRY_MS * 2 ** Math.min(times, 16));
    this.#retries.set(
      peer,
      this.#tasks.after(waitMs, () => {
        this.#retries.delete(peer);
        this.#startHandshake(peer);
      }),
    );
  }

  #refuse(peer: PeerName, error: MurmurError): void {
    this.#init.onRefused(peer, error);
    this.recordViolation(peer);
  }
}
