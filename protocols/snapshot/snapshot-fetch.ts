import { createHash } from 'node:crypto';
import type { PeerName } from '../../src/sum/origin.ts';
import { type Clock, sleep } from '../../src/support/clock.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import type { ByteStore } from '../../src/support/spool.ts';
import { type Channel, type Network, streamClosed } from '../network.ts';
import { MAX_HEAD_BYTES, MAX_TRIES, PIECE_BYTES, RETRY_DELAY_MS, SNAPSHOT_PROTOCOL } from './constants.ts';
import { decodeSourceMessage, encodeReceiverMessage, type ReceiverMessage, type SnapshotHeader } from './messages.ts';
import { withStallTimeout } from './stall.ts';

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

interface Components {
  readonly network: Network;
  readonly clock: Clock;
}

/**
 * Downloads a snapshot from a connected peer, resuming if the stream breaks. Returns null if `wants` declines it.
 *
 * Throws MESSAGE_INVALID if the source violates the protocol or the hash does not match, STREAM_CLOSED or TIMED_OUT
 * after `MAX_TRIES` failed attempts, and STREAM_CLOSED if `signal` aborts.
 */
export async function fetchSnapshot(components: Components, init: SnapshotFetchInit): Promise<FetchedSnapshot | null> {
  const fetch = new SnapshotFetch(components, init);
  for (let tries = 1; ; tries++) {
    try {
      return await fetch.attempt();
    } catch (error) {
      const isTransient = isFailure(error, 'STREAM_CLOSED') || isFailure(error, 'TIMED_OUT');
      if (!isTransient || tries === MAX_TRIES || init.signal.aborted) throw error;
    }
    await sleep(components.clock, tries * RETRY_DELAY_MS, init.signal);
  }
}

/** The state of one snapshot download, preserved across attempts. */
class SnapshotFetch {
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #init: SnapshotFetchInit;
  #head: SnapshotHeader | null = null;
  #snapshot: ByteStore = new Uint8Array(0);
  #hash = createHash('sha256');
  #received = 0;

  constructor({ network, clock }: Components, init: SnapshotFetchInit) {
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
    let onAbort = () => {};
    const aborted = new Promise<never>((_, reject) => {
      onAbort = () => reject(canceled);
    });
    signal.addEventListener('abort', onAbort, { once: true });
    try {
      const options = { maxMessageBytes: MAX_HEAD_BYTES, signal };
      return await Promise.race([aborted, this.#network.open(source, SNAPSHOT_PROTOCOL, options)]);
    } finally {
      signal.removeEventListener('abort', onAbort);
    }
  }

  async #receive(channel: Channel): Promise<FetchedSnapshot | null> {
    const messages = channel.messages()[Symbol.asyncIterator]();
    await this.#send(channel, { kind: 'ask', snapshotHash: this.#head?.snapshotHash ?? null });
    const head = await this.#readHead(channel, messages);
    if (!this.#continues(head) && !this.#begins(head)) return null;
    this.#head = head;
    await this.#send(channel, { kind: 'send', offset: this.#received });
    while (this.#received < head.snapshotBytes) await this.#readPiece(channel, messages, head.snapshotBytes);
    if (this.#hash.digest('hex') !== head.snapshotHash) throw violation('hash', 'does not match the received snapshot');
    return { ...head, bytes: this.#snapshot };
  }

  #continues({ snapshotHash, snapshotBytes }: SnapshotHeader): boolean {
    return snapshotHash === this.#head?.snapshotHash && snapshotBytes === this.#head.snapshotBytes;
  }

  #begins(head: SnapshotHeader): boolean {
    if (head.snapshotBytes > this.#init.maxSnapshotBytes) {
      throw violation('length', 'exceeds the maximum snapshot size for this model');
    }
    if (!this.#init.wants(head)) return false;
    this.#snapshot = this.#init.allocate?.(head.snapshotBytes) ?? new Uint8Array(head.snapshotBytes);
    this.#hash = createHash('sha256');
    this.#received = 0;
    return true;
  }

  async #readHead(channel: Channel, messages: AsyncIterator<Uint8Array>): Promise<SnapshotHeader> {
    const message = decodeSourceMessage(await this.#next(channel, messages));
    if (message.kind === 'busy') throw streamClosed(channel.remote, 'is busy sending snapshots to other peers');
    if (message.kind !== 'head') throw violation('kind', 'expected a header');
    return message.head;
  }

  /** Requires full-size pieces, so that a source cannot drag out a transfer by sending a few bytes at a time. */
  async #readPiece(channel: Channel, messages: AsyncIterator<Uint8Array>, totalBytes: number): Promise<void> {
    const message = decodeSourceMessage(await this.#next(channel, messages));
    if (message.kind !== 'piece') throw violation('kind', 'expected a piece of the snapshot');
    const expected = Math.min(PIECE_BYTES, totalBytes - this.#received);
    if (message.bytes.length !== expected) throw violation('piece', 'has the wrong length');
    this.#snapshot.set(message.bytes, this.#received);
    this.#hash.update(message.bytes);
    this.#received += expected;
    this.#init.onProgress?.(this.#received, totalBytes);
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

function violation(field: string, problem: string): MurmurError {
  return new MurmurError({ code: 'MESSAGE_INVALID', message: 'snapshot transfer', field, problem });
}
