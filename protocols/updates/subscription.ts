import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import type { LogEntry, UpdateLog } from '../../src/sum/update-log.ts';
import { invalidMessage, type MurmurError } from '../../src/support/errors.ts';
import { Notifier } from '../../src/support/notifier.ts';
import type { Channel } from '../network.ts';
import { AliasedVector } from './aliased-vector.ts';
import type { BatchTimer } from './batch-timer.ts';
import {
  MAX_BATCH_BYTES,
  MAX_BATCH_UPDATES,
  MAX_NAMES_ANNOUNCED,
  MAX_SUBSCRIPTION_BYTES,
  MAX_UPDATE_ENVELOPE_BYTES,
} from './constants.ts';
import { Deliveries, type DeliveriesComponents, type Delivery, type NextItem } from './deliveries.ts';
import { decodeReceiverMessage, encodeSourceMessage, type NumberedFrame, type SourceMessage } from './messages.ts';
import { type Author, authorOf, type ScopeTest, scopeTest } from './scope.ts';

/** An unacknowledged update. Its bytes are not kept, as the log may evict them long before the acknowledgment. */
interface InFlight {
  readonly delivery: Delivery;
  readonly to: number;
  readonly length: number;
}

export interface SubscriptionComponents {
  readonly channel: Channel;
  readonly log: UpdateLog;
  /** The batch timer shared by all of the source's subscriptions. */
  readonly batchTimer: BatchTimer;
  readonly merge: DeliveriesComponents['merge'];
  /** Called with the receipt's timestamp whenever the receiver confirms that updates have arrived. */
  readonly onReceipt: (timestamp: number) => void;
  /** Called with the receiver's update count for each origin in its version vector. */
  readonly onRemoteCount: (origin: OriginKey, sequence: number) => void;
}

/** The source's side of one feed. Sends updates to one receiver and tracks its acknowledgments. */
export class Subscription {
  readonly #components: SubscriptionComponents;
  readonly #channel: Channel;
  readonly #progress: Notifier;
  readonly #wake = new Notifier();
  #isInScope: ScopeTest = () => false;
  readonly #deliveries: Deliveries;
  #vector = new AliasedVector([], 0);
  #windowBytes = 0;
  #inFlightBytes = 0;
  readonly #inFlight: InFlight[] = [];
  /** How many of those have been confirmed. It is negative if acknowledgments have overtaken the receipts. */
  #confirmed = 0;
  /** The next unassigned origin index. */
  #nextNumber = 0;
  /** Origins whose newly assigned index has not been sent to the receiver yet. */
  readonly #unnamed: OriginKey[] = [];
  #delaysBatches = false;
  #hasCaughtUp = false;
  #isStopped = false;
  #cancelBatchWait = () => {};

  /** @param progress notified whenever the receiver acknowledges updates */
  constructor(components: SubscriptionComponents, progress: Notifier) {
    this.#components = components;
    this.#channel = components.channel;
    this.#progress = progress;
    const { log, merge } = components;
    const vectorEntry = (origin: OriginKey) => this.#vectorEntry(origin);
    const onPending = () => this.#wake.notify();
    this.#deliveries = new Deliveries({ log, merge, receiver: this.remote, vectorEntry, onPending });
  }

  get remote(): PeerName {
    return this.#channel.remote;
  }

  /** Returns whether a peer's updates are in this subscription's scope. */
  covers({ peer, place }: Author): boolean {
    return this.#isInScope(peer, place);
  }

  /** Returns the highest sequence number that the receiver has acknowledged for an origin. */
  taken(origin: OriginKey): number {
    return this.#deliveries.taken(origin);
  }

  /** Returns the highest sequence number of an origin that is known to have reached the receiver. */
  received(origin: OriginKey): number {
    return this.#deliveries.received(origin);
  }

  /** Whether the receiver caught up once and the log can still serve it. The source waits only for such receivers. */
  get keepsUp(): boolean {
    return this.#hasCaughtUp && this.#deliveries.areWithinReach;
  }

  /** Call after the log gains updates from an origin in the scope. */
  markPending(origin: OriginKey): void {
    this.#deliveries.markPending(origin);
  }

  /** Call after the log has been replaced. */
  logChanged(): void {
    this.#deliveries.reset();
    for (const origin of this.#components.log.origins()) {
      if (this.covers(authorOf(origin))) this.markPending(origin);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelBatchWait();
    this.#wake.notify();
  }

  /** Serves the feed until the receiver closes it. Throws STREAM_CLOSED, or MESSAGE_INVALID on a protocol violation. */
  async run(): Promise<void> {
    const messages = this.#channel.messages()[Symbol.asyncIterator]();
    const first = await messages.next();
    if (first.done) return this.#channel.close();
    this.#begin(first.value);
    try {
      // Read and send concurrently, so that a protocol violation is caught even while sending is blocked.
      const listening = this.#listen(messages).then(() => this.stop());
      await Promise.all([this.#send().then(() => this.#channel.close()), listening]);
    } finally {
      this.stop();
    }
  }

  #begin(bytes: Uint8Array): void {
    const message = decodeReceiverMessage(bytes, MAX_SUBSCRIPTION_BYTES);
    if (message.kind !== 'subscribe') throw violation('the first message must be a subscription request');
    this.#delaysBatches = 'arc' in message.scope;
    this.#isInScope = scopeTest(message.scope, this.remote);
    this.#windowBytes = message.windowBytes;
    this.#vector = new AliasedVector(message.vector, message.salt);
    this.#nextNumber = message.vector.length;
    this.logChanged();
    this.#progress.notify();
  }

  /** Looks up a newly encountered origin in the receiver's version vector. */
  #vectorEntry(origin: OriginKey) {
    const place = this.#vector.recognize(origin);
    if (place !== null) this.#components.onRemoteCount(origin, place.count);
    return place;
  }

  async #listen(messages: AsyncIterator<Uint8Array>): Promise<void> {
    for (let next = await messages.next(); !next.done; next = await messages.next()) {
      const message = decodeReceiverMessage(next.value, MAX_SUBSCRIPTION_BYTES);
      if (message.kind === 'subscribe') throw violation('only one subscription request is allowed per stream');
      if (message.kind === 'names') {
        for (const [origin, count] of this.#vector.receiveNames(message.origins))
          this.#components.onRemoteCount(origin, count);
        continue;
      }
      if (message.kind === 'received') {
        this.#confirm(message.updates);
        this.#components.onReceipt(message.timestamp);
        continue;
      }
      this.#confirmed -= message.updates;
      if (message.updates > this.#inFlight.length) throw violation('more updates were acknowledged than were sent');
      for (const { delivery, to, length } of this.#inFlight.splice(0, message.updates)) {
        this.#inFlightBytes -= length;
        delivery.taken = to;
      }
      this.#wake.notify();
      this.#progress.notify();
    }
  }

  #confirm(updates: number): void {
    this.#confirmed += updates;
    if (this.#confirmed > this.#inFlight.length) throw violation('more updates were confirmed than were sent');
    for (const { delivery, to } of this.#inFlight.slice(0, Math.max(0, this.#confirmed))) delivery.received = to;
  }

  async #send(): Promise<void> {
    const numbers = this.#vector.requestNames();
    if (numbers.length > 0) await this.#sendMessage({ kind: 'who', numbers });
    while (!this.#isStopped) {
      const found = this.#next();
      if (found === null) {
        // Do not await between the check above and this wait, or a wakeup for a new log entry could be missed.
        if (this.#hasCaughtUp || !this.#hasRoom) await this.#wake.wait();
        else {
          this.#hasCaughtUp = true;
          await this.#sendMessage({ kind: 'level' });
        }
      } else if ('notice' in found) {
        await this.#sendMessage(found.notice);
      } else {
        await this.#sendBatch(this.#recordSent(found.delivery, found.entry));
      }
    }
  }

  #sendMessage(message: SourceMessage): Promise<void> {
    return this.#channel.send(...encodeSourceMessage(message));
  }

  /** Sends `first` in one message with as many other queued updates as fit. */
  async #sendBatch(first: NumberedFrame): Promise<void> {
    const updates = [first];
    let bytes = batchedBytes(first.frame);
    while (updates.length < MAX_BATCH_UPDATES) {
      const found = this.#next((entry) => bytes + batchedBytes(entry.bytes) <= MAX_BATCH_BYTES);
      if (found === null) break;
      if ('notice' in found) {
        await this.#sendMessage(found.notice);
        continue;
      }
      bytes += batchedBytes(found.entry.bytes);
      updates.push(this.#recordSent(found.delivery, found.entry));
    }
    while (this.#unnamed.length > 0) {
      await this.#sendMessage({ kind: 'origins', origins: this.#unnamed.splice(0, MAX_NAMES_ANNOUNCED) });
    }
    await this.#sendMessage({ kind: 'updates', updates });
    // Delay batches only after the receiver has caught up. With many publishers, it might otherwise never catch up.
    if (this.#delaysBatches && this.#hasCaughtUp && !this.#isStopped) await this.#awaitBatchInterval();
  }

  /** Waits for the batch interval to end, so that updates accumulate for the next message. */
  #awaitBatchInterval(): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#components.batchTimer.onIntervalEnd(resolve);
      this.#cancelBatchWait = () => {
        cancel();
        resolve();
      };
    });
  }

  /** Records an update as sent, and assigns an index to its origin if needed. */
  #recordSent(delivery: Delivery, { to, bytes }: LogEntry): NumberedFrame {
    if (delivery.number === null) {
      delivery.number = this.#nextNumber++;
      this.#unnamed.push(delivery.origin);
    }
    delivery.sent = to;
    this.#inFlight.push({ delivery, to, length: bytes.length });
    this.#inFlightBytes += bytes.length;
    return { origin: delivery.number, frame: bytes };
  }

  get #hasRoom(): boolean {
    return this.#inFlightBytes < this.#windowBytes;
  }

  /** Returns the next item to send, or null if the window is full or no queued update satisfies `fits`. */
  #next(fits: (entry: LogEntry) => boolean = () => true): NextItem | null {
    return this.#hasRoom ? this.#deliveries.next(fits) : null;
  }
}

function batchedBytes({ length }: Uint8Array): number {
  return length + MAX_UPDATE_ENVELOPE_BYTES;
}

function violation(problem: string): MurmurError {
  return invalidMessage('subscription', 'kind', problem);
}
