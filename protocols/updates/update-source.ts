import type { Identity } from '../../src/sum/identity.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { LogEntry, UpdateLog } from '../../src/sum/update-log.ts';
import { invalidMessage, isFailure } from '../../src/support/errors.ts';
import { Notifier } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { Channel, Network } from '../network.ts';
import { BatchTimer } from './batch-timer.ts';
import {
  MAX_SUBSCRIPTION_BYTES,
  MAX_SUBSCRIPTIONS_PER_PEER,
  SUBSCRIBER_STALL_TIMEOUT_MS,
  UPDATES_PROTOCOL,
} from './constants.ts';
import { mergeUpdates } from './merge.ts';
import { type Author, authorOf } from './scope.ts';
import { Subscription } from './subscription.ts';

export interface UpdateSourceInit {
  /** Null on a relay, which does not know the model and so merges nothing. */
  readonly layout: TensorLayout | null;
  readonly unit: number;
  /** This peer's identity. `backlog` counts the updates published under its current origin. */
  readonly identity: Identity;
  /** Returns whether `peer` has completed the handshake. Subscriptions from other peers are rejected. */
  readonly admits: (peer: PeerName) => boolean;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
  /** Called with a subscriber's update count for an origin, which may be higher than this peer's. */
  readonly onRemoteCount: (origin: OriginKey, sequence: number) => void;
}

/** A subscriber's last acknowledged sequence number, and the time since which it has made no progress. */
interface Wait {
  readonly taken: number;
  readonly sinceMs: number;
}

/** Serves subscriptions from the update log, which holds both this peer's updates and those of other origins. */
export class UpdateSource {
  readonly #components: { readonly network: Network; readonly clock: Clock; readonly log: UpdateLog };
  readonly #init: UpdateSourceInit;
  readonly #self: Author;
  readonly #subscriptions = new Set<Subscription>();
  readonly #waits = new WeakMap<Subscription, Wait>();
  readonly #batchTimer: BatchTimer;
  /** Notified when a subscriber acknowledges updates, subscribes or leaves. */
  readonly progress = new Notifier();
  /** Notified when a subscriber confirms that updates have arrived. */
  readonly receipts = new Notifier();
  /** The number of subscriptions so far, including those that have ended. */
  subscriptionsOpened = 0;
  /** Who has sent the latest receipt, and the low 32 bits of that peer's clock at the time. */
  latestReceipt: { readonly peer: PeerName; readonly timestamp: number } | null = null;

  constructor(components: { network: Network; clock: Clock; log: UpdateLog }, init: UpdateSourceInit) {
    this.#components = components;
    this.#batchTimer = new BatchTimer(components);
    this.#init = init;
    this.#self = authorOf(init.identity.origin);
  }

  /** Registers the protocol handler. Call it before the network starts. */
  start(): void {
    this.#components.network.handle(UPDATES_PROTOCOL, { maxMessageBytes: MAX_SUBSCRIPTION_BYTES }, (channel) => {
      void this.#serve(channel);
    });
  }

  /** Call after the log has been replaced. */
  logChanged(): void {
    for (const subscription of this.#subscriptions) subscription.logChanged();
  }

  /** Call after the log gains updates from `origin`. Returns the peer that publishes under that origin. */
  logGrew(origin: OriginKey): PeerName {
    const publisher = authorOf(origin);
    for (const subscription of this.#subscriptions)
      if (subscription.covers(publisher)) subscription.markPending(origin);
    return publisher.peer;
  }

  /**
   * Returns how many of this peer's `published` updates the slowest subscriber among `peers` has yet to acknowledge.
   * Ignores subscribers that are still catching up, or that have made no progress for `SUBSCRIBER_STALL_TIMEOUT_MS`.
   */
  backlog(published: number, peers: (peer: PeerName) => boolean, nowMs: number): number {
    let backlog = 0;
    for (const subscription of this.#own()) {
      if (!subscription.keepsUp) continue;
      const taken = subscription.taken(this.#init.identity.origin);
      const wait = this.#waits.get(subscription);
      if (wait === undefined || wait.taken !== taken || taken >= published) {
        this.#waits.set(subscription, { taken, sinceMs: nowMs });
      } else if (nowMs - wait.sinceMs >= SUBSCRIBER_STALL_TIMEOUT_MS) {
        continue;
      }
      if (peers(subscription.remote)) backlog = Math.max(backlog, published - taken);
    }
    return backlog;
  }

  /** For each caught-up subscriber among `peers`, returns how many of this peer's updates it has acknowledged. */
  acknowledgedCounts(peers: (peer: PeerName) => boolean): number[] {
    const { origin } = this.#init.identity;
    return [...this.#own()].filter(({ keepsUp, remote }) => keepsUp && peers(remote)).map((each) => each.taken(origin));
  }

  /**
   * Like `acknowledgedCounts`, but includes the updates that have arrived and are waiting to be applied.
   *
   * @param origin Whose updates to count. Defaults to this peer's current origin.
   */
  receivedCounts(peers: (peer: PeerName) => boolean, origin = this.#init.identity.origin): Map<PeerName, number> {
    const author = authorOf(origin);
    const subscriptions = [...this.#subscriptions].filter(
      (each) => each.covers(author) && each.keepsUp && peers(each.remote),
    );
    return new Map(subscriptions.map((each) => [each.remote, each.received(origin)]));
  }

  /** Returns the peers that get the updates of an origin from this one. */
  subscribersOf(origin: OriginKey): Set<PeerName> {
    const author = authorOf(origin);
    return new Set([...this.#subscriptions].filter((each) => each.covers(author)).map(({ remote }) => remote));
  }

  /** The number of subscribers to this peer's own updates. */
  get copies(): number {
    return [...this.#own()].length;
  }

  /** Whether a subscriber is still catching up, or needs a snapshot because the log no longer reaches back to it. */
  get hasLaggingSubscriber(): boolean {
    return [...this.#own()].some(({ keepsUp }) => !keepsUp);
  }

  /** Returns whether `peer` has acknowledged all of this peer's updates up to `published`. */
  hasAcknowledged(peer: PeerName, published: number): boolean {
    const { origin } = this.#init.identity;
    return this.#own().some((each) => each.remote === peer && each.taken(origin) >= published);
  }

  /** Returns whether `peer` subscribes to this peer's own updates. */
  serves(peer: PeerName): boolean {
    return this.#own().some(({ remote }) => remote === peer);
  }

  /** Returns whether `peer` has any subscription with this source. */
  feeds(peer: PeerName): boolean {
    return [...this.#subscriptions].some(({ remote }) => remote === peer);
  }

  stop(): void {
    for (const subscription of this.#subscriptions) subscription.stop();
    this.#batchTimer.stop();
  }

  *#own(): Generator<Subscription> {
    for (const subscription of this.#subscriptions) if (subscription.covers(this.#self)) yield subscription;
  }

  #enforceSubscriptionLimit(remote: PeerName): void {
    let served = 0;
    for (const subscription of this.#subscriptions) if (subscription.remote === remote) served++;
    if (served < MAX_SUBSCRIPTIONS_PER_PEER) return;
    const problem = `a peer may have at most ${MAX_SUBSCRIPTIONS_PER_PEER} subscriptions at a time`;
    throw invalidMessage('subscription', 'count', problem);
  }

  async #serve(channel: Channel): Promise<void> {
    if (!this.#init.admits(channel.remote)) return channel.abort();
    const { clock, log } = this.#components;
    const { layout, unit, onRemoteCount } = this.#init;
    const merge = (entries: readonly LogEntry[]) =>
      layout && mergeUpdates(entries, { layout, unit, nowMs: clock.nowMs() });
    const batchTimer = this.#batchTimer;
    const onReceipt = (timestamp: number) => {
      this.latestReceipt = { peer: channel.remote, timestamp };
      this.receipts.notify();
    };
    const subscription = new Subscription({ channel, log, batchTimer, merge, onReceipt, onRemoteCount }, this.progress);
    try {
      this.#enforceSubscriptionLimit(channel.remote);
      this.#subscriptions.add(subscription);
      this.subscriptionsOpened++;
      await subscription.run();
    } catch (error) {
      channel.abort();
      if (isFailure(error, 'MESSAGE_INVALID')) this.#init.onInvalid(channel.remote, error.message);
      else if (!isFailure(error, 'STREAM_CLOSED')) throw error;
    } finally {
      this.#subscriptions.delete(subscription);
      this.progress.notify();
    }
  }
}
