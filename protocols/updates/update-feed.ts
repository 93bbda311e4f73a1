import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import { VersionVector } from '../../src/sum/version-vector.ts';
import { batchesOf } from '../../src/support/batches.ts';
import { invalidMessage, type MurmurError } from '../../src/support/errors.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { Channel, Network, NetworkAndClock } from '../network.ts';
import {
  CLOSE_TIMEOUT_MS,
  MAX_FEED_ORIGINS,
  MAX_INCARNATIONS,
  MAX_ORIGIN_NUMBERS,
  UPDATES_PROTOCOL,
} from './constants.ts';
import {
  decodeSourceMessage,
  encodeReceiverMessage,
  type NumberedFrame,
  type ReceiverMessage,
  type SourceMessage,
} from './messages.ts';
import { type Scope, scopeTest } from './scope.ts';
import { aliasOf } from './short-vector.ts';

/** This many updates of a message are decoded in parallel. */
const PREPARED_UPDATES = 4;

export interface UpdateFeedInit {
  readonly source: PeerName;
  /** The peers whose updates this feed carries. It must not overlap the scope of another open feed. */
  readonly scope: Scope;
  readonly windowBytes: number;
  readonly maxMessageBytes: number;
  /**
   * Send an acknowledgment after this many of the source's own updates, after this many updates per origin, or after
   * half a window of bytes. This must be frequent enough that the source never stalls merely for lack of one.
   */
  readonly ackEvery: number;
  /** Whether to confirm the arrival of each message, so that the source can measure the link. */
  readonly sendsReceipts?: boolean;
  /** Awaited before each message is decoded, so that more urgent work on this thread can go first. */
  readonly pause?: (() => Promise<void>) | undefined;
  /** Awaited for each update before it is passed to `receive`, so that another thread can decode it. */
  readonly prepare?: ((frame: Uint8Array) => Promise<void>) | undefined;
  /** The version vector of received updates, which determines where the feed starts. */
  readonly arrived: VersionVector;
  /** Called for each update, in stream order. Throwing MESSAGE_INVALID closes the feed. */
  readonly receive: (origin: OriginKey, frame: Uint8Array, feed: UpdateFeed) => void;
  /** Called after all updates in one message have been passed to `receive`. */
  readonly onReceived?: () => void;
  readonly onCaughtUp?: () => void;
  readonly onTooFarBehind: (origin: OriginKey, floor: number) => void;
}

/** The receiver's side of a subscription. Requests the updates that it lacks and reads until either side closes. */
export class UpdateFeed {
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #init: UpdateFeedInit;
  readonly #isInScope: (peer: PeerName) => boolean;
  /** Origins by their index on this stream. */
  readonly #origins: OriginKey[] = [];
  /** The version vector sent in the subscription request. */
  readonly #requested = new VersionVector();
  /** Number of vector entries whose names the source may still request. */
  #requestableNames = 0;
  #timesTooFarBehind = 0;
  /** Bytes received but not yet consumed. */
  #heldBytes = 0;
  /** Updates and bytes consumed since the last acknowledgment. */
  #unackedUpdates = 0;
  #unackedBytes = 0;
  /** How many of those updates the source published itself. */
  #unackedOwnUpdates = 0;
  /** True while an acknowledgment is being sent. Sending one at a time bounds the queue if the source stops reading. */
  #isSendingAck = false;
  /** True if another acknowledgment is due once the current one has been sent. */
  #isAckDue = false;
  #unconfirmedUpdates = 0;
  #isSendingReceipt = false;
  #channel: Channel | null = null;
  /** The channel's `bytesMoved` at the end of the last message. */
  #completeBytes = 0;

  constructor(components: NetworkAndClock, init: UpdateFeedInit) {
    this.#network = components.network;
    this.#clock = components.clock;
    this.#init = init;
    this.#isInScope = scopeTest(init.scope, components.network.self);
  }

  get source(): PeerName {
    return this.#init.source;
  }

  /** About how many bytes of the next message have arrived. */
  get partialBytes(): number {
    return Math.max(0, (this.#channel?.bytesMoved ?? 0) - this.#completeBytes);
  }

  /**
   * Runs until the source closes the stream. After `signal` aborts, waits up to `CLOSE_TIMEOUT_MS` for the source to
   * acknowledge the close, so that the next feed cannot overlap this one. Throws STREAM_CLOSED or MESSAGE_INVALID.
   */
  async run(signal: AbortSignal): Promise<void> {
    const channel = await this.#open(signal);
    if (channel === null) return;
    this.#channel = channel;
    const { prepare } = this.#init;
    let cancel = () => {};
    const close = () => {
      cancel();
      cancel = this.#clock.after(CLOSE_TIMEOUT_MS, () => channel.abort());
      channel.close().catch(() => channel.abort());
    };
    signal.addEventListener('abort', close, { once: true });
    try {
      await channel.send(this.#subscription());
      if (signal.aborted) close();
      for await (const bytes of channel.messages()) {
        this.#completeBytes = channel.bytesMoved ?? 0;
        if (this.#init.pause !== undefined) await this.#init.pause();
        const message = decodeSourceMessage(bytes, this.#init.maxMessageBytes);
        if (message.kind !== 'updates') {
          this.#onMessage(message);
          continue;
        }
        if (this.#init.sendsReceipts && !signal.aborted) this.#confirm(message.updates.length);
        for (const updates of batchesOf(message.updates, PREPARED_UPDATES)) {
          if (prepare !== undefined) await Promise.all(updates.map(({ frame }) => prepare(frame)));
          for (const update of updates) this.#receive(update, signal);
        }
        if (!signal.aborted) this.#init.onReceived?.();
      }
      await channel.close();
    } catch (error) {
      channel.abort();
      throw error;
    } finally {
      cancel();
      signal.removeEventListener('abort', close);
      this.#channel = null;
    }
  }

  /** Records that an update of the given size was consumed, and sends an acknowledgment if one is due. */
  consumed(origin: OriginKey, bytes: number): void {
    this.#heldBytes -= bytes;
    this.#unackedUpdates++;
    this.#unackedBytes += bytes;
    const { source, ackEvery, windowBytes } = this.#init;
    if (peerOf(origin) === source) this.#unackedOwnUpdates++;
    // The source's staleness bound counts its own updates. `limit` can exceed that bound, because it grows with origins
    // that no longer publish. The source would then pause while this peer trains on.
    const limit = ackEvery * Math.max(1, this.#origins.length);
    const isDue = this.#unackedOwnUpdates >= ackEvery || this.#unackedUpdates >= limit;
    if (isDue || 2 * this.#unackedBytes >= windowBytes) this.acknowledge();
  }

  /** Acknowledges all consumed updates. Does nothing if the feed is closed. */
  acknowledge(): void {
    if (this.#channel === null || this.#unackedUpdates === 0) return;
    this.#isAckDue = this.#isSendingAck;
    if (this.#isSendingAck) return;
    const updates = this.#unackedUpdates;
    this.#unackedUpdates = 0;
    this.#unackedOwnUpdates = 0;
    this.#unackedBytes = 0;
    this.#isSendingAck = true;
    void this.#send({ kind: 'taken', updates }).then(() => {
      this.#isSendingAck = false;
      if (this.#isAckDue) this.acknowledge();
    });
  }

  /** Confirms the arrival of updates. Like acknowledgments, receipts are sent one at a time. */
  #confirm(updates: number): void {
    this.#unconfirmedUpdates += updates;
    if (this.#isSendingReceipt || this.#unconfirmedUpdates === 0) return;
    const timestamp = Math.round(this.#clock.nowMs()) >>> 0;
    const receipt = { kind: 'received', updates: this.#unconfirmedUpdates, timestamp } as const;
    this.#unconfirmedUpdates = 0;
    this.#isSendingReceipt = true;
    void this.#send(receipt).then(() => {
      this.#isSendingReceipt = false;
      this.#confirm(0);
    });
  }

  async #send(message: ReceiverMessage): Promise<void> {
    const channel = this.#channel;
    await channel?.send(encodeReceiverMessage(message)).catch(() => channel.abort());
  }

  /** Opens the channel. Returns null as soon as `signal` aborts, because opening can hang if the source is frozen. */
  async #open(signal: AbortSignal): Promise<Channel | null> {
    const { source, maxMessageBytes } = this.#init;
    const opening = this.#network.open(source, UPDATES_PROTOCOL, { maxMessageBytes, isResumable: true });
    const channel = await Promise.race([opening, aborted(signal)]);
    if (channel === null) {
      opening.then(
        (late) => late.abort(),
        () => {},
      );
    }
    return channel;
  }

  /** Encodes the subscription request, with the current version vector sorted by count. */
  #subscription(): Uint8Array {
    const { scope, windowBytes, arrived } = this.#init;
    const known = [...arrived.entries()].filter(([origin, count]) => count > 0 && this.#isInScope(peerOf(origin)));
    known.sort(([, a], [, b]) => a - b);
    this.#requested.replace(known);
    for (const [origin] of known) this.#origins.push(origin);
    this.#requestableNames = known.length;
    // Salt with the current time, so that an attacker cannot prepare an alias collision in advance.
    const salt = Math.round(this.#clock.nowMs()) >>> 0;
    const vector = known.map(([origin, count]) => [aliasOf(origin, salt), count] as const);
    return encodeReceiverMessage({ kind: 'subscribe', scope, vector, windowBytes, salt });
  }

  #onMessage(message: Exclude<SourceMessage, { kind: 'updates' }>): void {
    switch (message.kind) {
      case 'origins':
        if (this.#origins.length + message.origins.length > MAX_ORIGIN_NUMBERS) {
          throw violation('origin', 'the source announced too many origins');
        }
        for (const origin of message.origins) this.#checkScope(origin);
        this.#origins.push(...message.origins);
        return;
      case 'who':
        this.#sendNames(message.numbers);
        return;
      case 'level':
        this.#init.onCaughtUp?.();
        return;
      case 'too-far-behind':
        this.#checkScope(message.origin);
        this.#checkFloor(message.origin, message.floor);
        // Ignore the notice if the missing updates have since arrived some other way.
        if (message.floor > this.#init.arrived.get(message.origin)) {
          this.#init.onTooFarBehind(message.origin, message.floor);
        }
    }
  }

  /** Answers a `who` request. The source may send only one, because it receives the version vector only once. */
  #sendNames(numbers: readonly number[]): void {
    if (numbers.some((number) => number >= this.#requestableNames)) {
      throw violation('who', 'the request is repeated or refers to an origin that is not in the version vector');
    }
    this.#requestableNames = 0;
    const origins = numbers.map((number) => this.#origins[number]!);
    void this.#send({ kind: 'names', origins });
  }

  #receive({ origin: number, frame }: NumberedFrame, signal: AbortSignal): void {
    const { windowBytes, maxMessageBytes, receive } = this.#init;
    const origin = this.#origins[number];
    if (origin === undefined) throw violation('origin', 'the index was never assigned');
    this.#heldBytes += frame.length;
    if (this.#heldBytes > windowBytes + maxMessageBytes)
      throw violation('window', 'the source sent more bytes than allowed');
    // Drop updates that arrive while the feed is closing. The next feed delivers them again.
    if (!signal.aborted) receive(origin, frame, this);
  }

  /** Validates a `too-far-behind` notice. It must report a real gap, and the number of notices is limited. */
  #checkFloor(origin: OriginKey, floor: number): void {
    if (floor <= this.#requested.get(origin)) throw violation('floor', 'is not past the requested starting point');
    const { scope } = this.#init;
    const limit = 'arc' in scope ? MAX_FEED_ORIGINS : MAX_INCARNATIONS * scope.length;
    if (++this.#timesTooFarBehind > limit) {
      throw violation('floor', 'the source reported gaps for too many origins');
    }
  }

  #checkScope(origin: OriginKey): void {
    if (!this.#isInScope(peerOf(origin))) throw violation('origin', 'is outside the scope of the subscription');
  }
}

function aborted(signal: AbortSignal): Promise<null> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(null);
    else signal.addEventListener('abort', () => resolve(null), { once: true });
  });
}

function violation(field: string, problem: string): MurmurError {
  return invalidMessage('update stream', field, problem);
}
