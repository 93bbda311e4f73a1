import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import type { LogEntry, UpdateLog } from '../../src/sum/update-log.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { Notifier } from '../../src/support/notifier.ts';
import type { Channel } from '../network.ts';
import { AliasedVector } from './aliased-vector.ts';
import {
  MAX_BATCH_BYTES,
  MAX_BATCH_UPDATES,
  MAX_NAMES_TOLD,
  MAX_SUBSCRIPTION_BYTES,
  MAX_UPDATE_ENVELOPE_BYTES,
} from './constants.ts';
import { Deliveries, type DeliveriesComponents, type Delivery, type Finding } from './deliveries.ts';
import type { Gathering } from './gathering.ts';
import { decodeReceiverMessage, encodeSourceMessage, type NumberedFrame, type SourceMessage } from './messages.ts';
import { type Author, authorOf, type ScopeTest, scopeTest } from './scope.ts';

/** What is on its way, without its bytes: the log may have let them go long before the receiver says `taken`. */
interface InFlight {
  readonly delivery: Delivery;
  readonly to: number;
  readonly length: number;
}

export interface SubscriptionComponents {
  readonly channel: Channel;
  readonly log: UpdateLog;
  /** Shared with the source's other subscriptions. */
  readonly gathering: Gathering;
  readonly merge: DeliveriesComponents['merge'];
  /** The receiver has so many updates of an origin. */
  readonly onTold: (origin: OriginKey, sequence: number) => void;
}

/** The source's end of one feed: what one receiver has been sent, and what it has taken. */
export class Subscription {
  readonly #channel: Channel;
  readonly #log: UpdateLog;
  readonly #gathering: Gathering;
  readonly #onTold: SubscriptionComponents['onTold'];
  readonly #progress: Notifier;
  readonly #wake = new Notifier();
  #isInScope: ScopeTest = () => false;
  readonly #deliveries: Deliveries;
  #vector = new AliasedVector([], 0);
  #windowBytes = 0;
  #inFlightBytes = 0;
  readonly #inFlight: InFlight[] = [];
  /** The next that is not given yet. */
  #nextNumber = 0;
  /** Numbers that the receiver was not told of. */
  readonly #unnamed: OriginKey[] = [];
  #gathers = false;
  #wasLevel = false;
  #isStopped = false;
  #endGathering = () => {};

  /** @param progress rung whenever the receiver has taken something */
  constructor(components: SubscriptionComponents, progress: Notifier) {
    this.#channel = components.channel;
    this.#log = components.log;
    this.#gathering = components.gathering;
    this.#onTold = components.onTold;
    this.#progress = progress;
    const { log, merge } = components;
    const standing = (origin: OriginKey) => this.#standing(origin);
    const onStirred = () => this.#wake.notify();
    this.#deliveries = new Deliveries({ log, merge, receiver: this.remote, standing, onStirred });
  }

  get remote(): PeerName {
    return this.#channel.remote;
  }

  /** Whether a peer's updates are asked for. */
  covers({ peer, place }: Author): boolean {
    return this.#isInScope(peer, place);
  }

  /** Highest sequence of an origin that the receiver has taken. */
  taken(origin: OriginKey): number {
    return this.#deliveries.taken(origin);
  }

  /** Whether the receiver has once had all that it asks for, so that it can be waited for. */
  get keepsUp(): boolean {
    return this.#wasLevel && this.#deliveries.areWithinReach;
  }

  /** The log has grown by updates of an origin that is within the scope. */
  stir(origin: OriginKey): void {
    this.#deliveries.stir(origin);
  }

  /** The log has changed altogether. */
  logChanged(): void {
    this.#deliveries.reset();
    for (const origin of this.#log.origins()) {
      if (this.covers(authorOf(origin))) this.stir(origin);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#endGathering();
    this.#wake.notify();
  }

  /** Until the receiver closes. Throws STREAM_CLOSED, or MESSAGE_INVALID where the receiver breaks the protocol. */
  async run(): Promise<void> {
    const messages = this.#channel.messages()[Symbol.asyncIterator]();
    const first = await messages.next();
    if (first.done) return this.#channel.close();
    this.#begin(first.value);
    try {
      // Both at once: a receiver that breaks the protocol is dropped even while it reads nothing and sending waits.
      const listening = this.#listen(messages).then(() => this.stop());
      await Promise.all([this.#send().then(() => this.#channel.close()), listening]);
    } finally {
      this.stop();
    }
  }

  #begin(bytes: Uint8Array): void {
    const message = decodeReceiverMessage(bytes, MAX_SUBSCRIPTION_BYTES);
    if (message.kind !== 'subscribe') throw violation('must come first');
    this.#gathers = 'arc' in message.scope;
    this.#isInScope = scopeTest(message.scope, this.remote);
    this.#windowBytes = message.windowBytes;
    this.#vector = new AliasedVector(message.vector, message.salt);
    this.#nextNumber = message.vector.length;
    this.logChanged();
    this.#progress.notify();
  }

  /** Where an origin stands in the receiver's vector, from when it is known here. */
  #standing(origin: OriginKey) {
    const place = this.#vector.recognize(origin);
    if (place !== null) this.#onTold(origin, place.count);
    return place;
  }

  async #listen(messages: AsyncIterator<Uint8Array>): Promise<void> {
    for (let next = await messages.next(); !next.done; next = await messages.next()) {
      const message = decodeReceiverMessage(next.value, MAX_SUBSCRIPTION_BYTES);
      if (message.kind === 'subscribe') throw violation('comes once');
      if (message.kind === 'names') {
        for (const [origin, count] of this.#vector.named(message.origins)) this.#onTold(origin, count);
        continue;
      }
      if (message.updates > this.#inFlight.length) throw violation('takes more than was sent');
      for (const { delivery, to, length } of this.#inFlight.splice(0, message.updates)) {
        this.#inFlightBytes -= length;
        delivery.taken = to;
      }
      this.#wake.notify();
      this.#progress.notify();
    }
  }

  async #send(): Promise<void> {
    const numbers = this.#vector.ask();
    if (numbers.length > 0) await this.#say({ kind: 'who', numbers });
    while (!this.#isStopped) {
      const found = this.#next();
      if (found === null) {
        // Nothing may come between the look and the wait, or what the log takes up meanwhile wakes nobody.
        if (this.#wasLevel || !this.#hasRoom) await this.#wake.wait();
        else {
          this.#wasLevel = true;
          await this.#say({ kind: 'level' });
        }
      } else if ('notice' in found) {
        await this.#say(found.notice);
      } else {
        await this.#sendBatch(this.#number(found.delivery, found.entry));
      }
    }
  }

  #say(message: SourceMessage): Promise<void> {
    return this.#channel.send(...encodeSourceMessage(message));
  }

  /** Sends an update, and others that wait with it. */
  async #sendBatch(first: NumberedFrame): Promise<void> {
    const updates = [first];
    let bytes = batchedBytes(first.frame);
    while (updates.length < MAX_BATCH_UPDATES) {
      const found = this.#next((entry) => bytes + batchedBytes(entry.bytes) <= MAX_BATCH_BYTES);
      if (found === null) break;
      if ('notice' in found) {
        await this.#say(found.notice);
        continue;
      }
      bytes += batchedBytes(found.entry.bytes);
      updates.push(this.#number(found.delivery, found.entry));
    }
    while (this.#unnamed.length > 0) {
      await this.#say({ kind: 'origins', origins: this.#unnamed.splice(0, MAX_NAMES_TOLD) });
    }
    await this.#say({ kind: 'updates', updates });
    // Nothing is held back before it is level: where many publish, an interval without an update is long in coming.
    if (this.#gathers && this.#wasLevel && !this.#isStopped) await this.#gather();
  }

  /** Waits while what is to be sent gathers for the next message. */
  #gather(): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#gathering.onceOver(resolve);
      this.#endGathering = () => {
        cancel();
        resolve();
      };
    });
  }

  /** Counts an update as sent. */
  #number(delivery: Delivery, { to, bytes }: LogEntry): NumberedFrame {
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

  /** What comes next within the scope; null where the receiver has no room, or has been sent all that fits. */
  #next(fits: (entry: LogEntry) => boolean = () => true): Finding | null {
    return this.#hasRoom ? this.#deliveries.next(fits) : null;
  }
}

function batchedBytes({ length }: Uint8Array): number {
  return length + MAX_UPDATE_ENVELOPE_BYTES;
}

function violation(problem: string): MurmurError {
  return new MurmurError({ code: 'MESSAGE_INVALID', message: 'subscription', field: 'kind', problem });
}
