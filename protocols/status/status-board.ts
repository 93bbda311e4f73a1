import type { PeerName } from '../../src/sum/origin.ts';
import { isFailure } from '../../src/support/errors.ts';
import { RateLimit } from '../../src/support/rate-limit.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { Network, NetworkAndClock } from '../network.ts';
import { ringPosition } from '../updates/scope.ts';
import {
  STATUS_COALESCE_MS,
  STATUS_COALESCE_MS_PER_PEER,
  STATUS_EGRESS_SHARE,
  STATUS_MIN_INTERVAL_MS,
  STATUS_OVERHEAD_BYTES,
  STATUS_RATE,
  statusMaxIntervalMs,
  UNKNOWN_PEERS_STATUS_RATE,
} from './constants.ts';
import { decodeStatus, encodeStatus, type Status } from './messages.ts';

export interface StatusBoardInit {
  readonly topic: string;
  /** Returns this peer's current status. */
  readonly compose: () => Status;
  /** Returns the current number of peers in the run. */
  readonly peers: () => number;
  /** Returns whether `peer` has completed the handshake. */
  readonly isAdmitted: (peer: PeerName) => boolean;
  readonly receive: (from: PeerName, status: Status) => void;
  /** An equivalent replacement for `decodeStatus`, which is the default. */
  readonly decode?: typeof decodeStatus | undefined;
  /** Called when an invalid message is dropped. */
  readonly onInvalid: (from: PeerName, problem: string) => void;
}

/** Broadcasts this peer's status, periodically and on changes, and receives the status messages of other peers. */
export class StatusBoard {
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #init: StatusBoardInit;
  readonly #members = new RateLimit(STATUS_RATE);
  readonly #unknownPeers = new RateLimit(UNKNOWN_PEERS_STATUS_RATE);
  /** This peer's offset within the interval, in [0, 1), derived from its name. */
  readonly #phase: number;
  #cancel: (() => void) | null = null;
  #announcing = false;
  #isStarted = false;
  #stopped = false;
  #startMs = 0;
  #startBytes = 0;

  constructor(components: NetworkAndClock, init: StatusBoardInit) {
    this.#network = components.network;
    this.#clock = components.clock;
    this.#init = init;
    this.#phase = ringPosition(this.#network.self) / 2 ** 32;
  }

  /** Subscribes to the topic. Call it before the network starts. */
  subscribe(): void {
    this.#network.subscribe(this.#init.topic, (from, bytes) => this.#onMessage(from, bytes));
  }

  start(): void {
    this.#isStarted = true;
    this.#startMs = this.#clock.nowMs();
    this.#startBytes = this.#network.traffic().bytesSent;
    this.#send();
  }

  /** Sends a status message soon, without waiting for the next interval. */
  announce(): void {
    if (this.#announcing || this.#stopped) return;
    this.#announcing = true;
    const coalesceMs = Math.max(STATUS_COALESCE_MS, STATUS_COALESCE_MS_PER_PEER * this.#init.peers());
    this.#cancel?.();
    this.#cancel = this.#clock.after(coalesceMs, () => this.#send());
  }

  /**
   * Stops broadcasting. If broadcasting had started, sends one final status message first.
   *
   * @param sendFinal pass false after an identity clash, or the message would report the other peer as leaving
   */
  stop(sendFinal = true): void {
    if (this.#stopped) return;
    if (sendFinal && this.#isStarted) this.#send();
    this.#stopped = true;
    this.#cancel?.();
  }

  #send(): void {
    if (this.#stopped) return;
    // Peers tend to announce at the same time. Stagger the next periodic message to avoid synchronized bursts.
    const share = this.#announcing ? this.#phase : 1;
    this.#announcing = false;
    const bytes = encodeStatus(this.#init.compose());
    this.#network.publish(this.#init.topic, bytes);
    this.#cancel?.();
    const waitMs = Math.max(STATUS_MIN_INTERVAL_MS, share * this.#intervalMs(bytes.length));
    this.#cancel = this.#clock.after(waitMs, () => this.#send());
  }

  /** Each peer forwards every status message about once, so the interval grows with the number of peers. */
  #intervalMs(statusBytes: number): number {
    // A connected peer may not be a member yet, and in the gossip topology most members are not connected.
    const peers = Math.max(this.#init.peers(), this.#network.connected.size + 1);
    const elapsedMs = this.#clock.nowMs() - this.#startMs;
    const egress = this.#network.traffic().bytesSent - this.#startBytes;
    const cost = (statusBytes + STATUS_OVERHEAD_BYTES) * peers;
    const affordableMs = egress > 0 ? (cost * elapsedMs) / (STATUS_EGRESS_SHARE * egress) : 0;
    return Math.min(statusMaxIntervalMs(peers), Math.max(STATUS_MIN_INTERVAL_MS, affordableMs));
  }

  /**
   * Handles an incoming message. Messages over the rate limit are dropped undecoded. Their author is not penalized,
   * because any relay can replay old messages.
   */
  #onMessage(from: PeerName, bytes: Uint8Array): void {
    const nowMs = this.#clock.nowMs();
    if (!(this.#init.isAdmitted(from) ? this.#members.allows(from, nowMs) : this.#unknownPeers.allows('', nowMs)))
      return;
    try {
      this.#init.receive(from, (this.#init.decode ?? decodeStatus)(bytes, from));
    } catch (error) {
      if (!isFailure(error, 'MESSAGE_INVALID')) throw error;
      this.#init.onInvalid(from, error.message);
    }
  }
}
