import { addAbortListener } from 'node:events';
import type { PeerName } from '../../src/sum/origin.ts';
import { invalidMessage } from '../../src/support/errors.ts';
import type { ByteStore } from '../../src/support/spool.ts';
import type { Clock } from '../../src/system/clock.ts';
import { Download, withRetries, withStallTimeout } from '../download.ts';
import { type Channel, type Network, type NetworkAndClock, streamClosed } from '../network.ts';
import { MAX_HEAD_BYTES, SNAPSHOT_PROTOCOL } from './constants.ts';
import { decodeSourceMessage, encodeReceiverMessage, type ReceiverMessage, type SnapshotHeader } from './messages.ts';

export type { SnapshotHeader } from './messages.ts';

export interface SnapshotFetchInit {
  readonly source: PeerName;
  /** Size limit for this model's snapshots: `maxSnapshotBytes(parameters)`. */
  readonly maxSnapshotBytes: number;
  /** Decides from the header whether to download the snapshot. Called again if a retry finds a different one. */
  readonly wants: (head: SnapshotHeader) => boolean;
  /** Provides the storage for a snapshot of this size. Defaults to memory. */
  readonly allocate?: ((bytes: number) => ByteStore) | undefined;
  readonly onProgress?: (receivedBytes: number, totalBytes: number) => void;
  readonly signal: AbortSignal;
}

export interface FetchedSnapshot extends SnapshotHeader {
  /** The input for `decodeSnapshot`. Its hash has been verified, but its content has not been validated. */
  readonly bytes: ByteStore;
}

const NAME = 'snapshot transfer';

/**
 * Downloads a snapshot from a connected peer, resuming if the stream breaks. Returns null if `wants` declines it.
 *
 * Throws MESSAGE_INVALID if the source violates the protocol or the hash does not match, STREAM_CLOSED or TIMED_OUT
 * after `MAX_TRIES` failed attempts, and STREAM_CLOSED if `signal` aborts.
 */
export async function fetchSnapshot(
  components: NetworkAndClock,
  init: SnapshotFetchInit,
): Promise<FetchedSnapshot | null> {
  const fetch = new SnapshotFetch(components, init);
  return withRetries({ clock: components.clock, signal: init.signal }, () => fetch.attempt());
}

/** The state of one snapshot download, preserved across attempts. */
class SnapshotFetch {
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #init: SnapshotFetchInit;
  #head: SnapshotHeader | null = null;
  #download = new Download(NAME, 0, new Uint8Array(0));

  constructor({ network, clock }: NetworkAndClock, init: SnapshotFetchInit) {
    this.#network = network;
    this.#clock = clock;
    this.#init = init;
  }

  async attempt(): Promise<FetchedSnapshot | null> {
    const channel = await this.#open();
    try {
      const snapshot = await this.#receive(channel);
      channel.close().catch(() => channel.abort());
      return snapshot;
    } catch (error) {
      channel.abort();
      throw error;
    }
  }

  /** Opens the channel. Rejects as soon as the signal aborts, because opening can hang if the source is frozen. */
  async #open(): Promise<Channel> {
    const { source, signal } = this.#init;
    const canceled = streamClosed(source, 'the snapshot transfer was canceled');
    if (signal.aborted) throw canceled;
    const aborted = Promise.withResolvers<never>();
    using _ = addAbortListener(signal, () => aborted.reject(canceled));
    const options = { maxMessageBytes: MAX_HEAD_BYTES, signal };
    return await Promise.race([aborted.promise, this.#network.open(source, SNAPSHOT_PROTOCOL, options)]);
  }

  async #receive(channel: Channel): Promise<FetchedSnapshot | null> {
    const messages = channel.messages()[Symbol.asyncIterator]();
    await this.#send(channel, { kind: 'ask', snapshotHash: this.#head?.snapshotHash ?? null });
    const head = await this.#readHead(channel, messages);
    if (!this.#continues(head) && !this.#begins(head)) return null;
    this.#head = head;
    const download = this.#download;
    await this.#send(channel, { kind: 'send', offset: download.offset });
    while (!download.isComplete) {
      const message = decodeSourceMessage(await this.#next(channel, messages));
      if (message.kind !== 'piece') throw invalidMessage(NAME, 'kind', 'expected a piece of the snapshot');
      download.add(message.bytes);
      this.#init.onProgress?.(download.offset, download.bytes);
    }
    if (!download.hasDigest(head.snapshotHash))
      throw invalidMessage(NAME, 'hash', 'does not match the received snapshot');
    return { ...head, bytes: download.into };
  }

  #continues({ snapshotHash, snapshotBytes }: SnapshotHeader): boolean {
    return snapshotHash === this.#head?.snapshotHash && snapshotBytes === this.#head.snapshotBytes;
  }

  #begins(head: SnapshotHeader): boolean {
    if (head.snapshotBytes > this.#init.maxSnapshotBytes) {
      throw invalidMessage(NAME, 'length', 'exceeds the maximum snapshot size for this model');
    }
    if (!this.#init.wants(head)) return false;
    const into = this.#init.allocate?.(head.snapshotBytes) ?? new Uint8Array(head.snapshotBytes);
    this.#download = new Download(NAME, head.snapshotBytes, into);
    return true;
  }

  async #readHead(channel: Channel, messages: AsyncIterator<Uint8Array>): Promise<SnapshotHeader> {
    const message = decodeSourceMessage(await this.#next(channel, messages));
    if (message.kind === 'busy') throw streamClosed(channel.remote, 'is busy sending snapshots to other peers');
    if (message.kind !== 'head') throw invalidMessage(NAME, 'kind', 'expected a header');
    return message.head;
  }

  #send(channel: Channel, message: ReceiverMessage): Promise<void> {
    return withStallTimeout(this.#clock, channel, channel.send(encodeReceiverMessage(message)));
  }

  async #next(channel: Channel, messages: AsyncIterator<Uint8Array>): Promise<Uint8Array> {
    const { done, value } = await withStallTimeout(this.#clock, channel, messages.next());
    if (done) throw streamClosed(channel.remote, 'closed the stream during a snapshot transfer');
    return value;
  }
}
