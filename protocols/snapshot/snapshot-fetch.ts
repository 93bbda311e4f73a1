import { createHash } from 'node:crypto';
import type { PeerName } from '../../src/sum/origin.ts';
import { type Clock, sleep } from '../../src/support/clock.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { type Channel, type Network, streamClosed } from '../network.ts';
import { MAX_HEAD_BYTES, MAX_TRIES, PIECE_BYTES, REPLICA_PROTOCOL, RETRY_DELAY_MS } from './constants.ts';
import { decodeSourceMessage, encodeReceiverMessage, type ReceiverMessage, type ReplicaHead } from './messages.ts';
import { beforeStall } from './stall.ts';

export type { ReplicaHead } from './messages.ts';

export interface ReplicaFetchInit {
  readonly source: PeerName;
  /** The most that this model's snapshot can take: `maxSnapshotBytes` of its parameters. */
  readonly maxSnapshotBytes: number;
  /** Decides on the head, before the bulk comes; asked again where the source has another snapshot by then. */
  readonly wants: (head: ReplicaHead) => boolean;
  readonly onProgress?: (receivedBytes: number, totalBytes: number) => void;
  readonly signal: AbortSignal;
}

export interface FetchedReplica extends ReplicaHead {
  /** A snapshot for `decodeSnapshot`; its hash was compared, its content not looked at. */
  readonly bytes: Uint8Array;
}

interface Components {
  readonly network: Network;
  readonly clock: Clock;
}

/**
 * Fetches the replica of a connected peer, going on where a stream breaks; null where `wants` says no. Throws
 * MESSAGE_INVALID where the source breaks the protocol or the snapshot does not have its hash; STREAM_CLOSED or TIMED_OUT
 * where `MAX_TRIES` streams were not enough; STREAM_CLOSED after an abort.
 */
export async function fetchReplica(components: Components, init: ReplicaFetchInit): Promise<FetchedReplica | null> {
  const fetch = new ReplicaFetch(components, init);
  for (let tries = 1; ; tries++) {
    try {
      return await fetch.attempt();
    } catch (error) {
      const passing = isFailure(error, 'STREAM_CLOSED') || isFailure(error, 'TIMED_OUT');
      if (!passing || tries === MAX_TRIES || init.signal.aborted) throw error;
    }
    await sleep(components.clock, tries * RETRY_DELAY_MS, init.signal);
  }
}

/** What there is of a snapshot, over all streams that bring it. */
class ReplicaFetch {
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #init: ReplicaFetchInit;
  #head: ReplicaHead | null = null;
  #snapshot = new Uint8Array(0);
  #received = 0;

  constructor({ network, clock }: Components, init: ReplicaFetchInit) {
    this.#network = network;
    this.#clock = clock;
    this.#init = init;
  }

  async attempt(): Promise<FetchedReplica | null> {
    const channel = await this.#open();
    try {
      const replica = await this.#receive(channel);
      channel.close().catch(() => channel.abort());
      return replica;
    } catch (error) {
      channel.abort();
      throw error;
    }
  }

  /** Opening may take long where the source is frozen: an abort does not wait for it. */
  async #open(): Promise<Channel> {
    const { source, signal } = this.#init;
    const givenUp = streamClosed(source, 'the transfer of its replica was given up');
    if (signal.aborted) throw givenUp;
    let giveUp = () => {};
    const aborted = new Promise<never>((_, reject) => {
      giveUp = () => reject(givenUp);
    });
    signal.addEventListener('abort', giveUp, { once: true });
    try {
      const options = { maxMessageBytes: MAX_HEAD_BYTES, signal };
      return await Promise.race([aborted, this.#network.open(source, REPLICA_PROTOCOL, options)]);
    } finally {
      signal.removeEventListener('abort', giveUp);
    }
  }

  async #receive(channel: Channel): Promise<FetchedReplica | null> {
    const messages = channel.messages()[Symbol.asyncIterator]();
    await this.#send(channel, { kind: 'ask', snapshotHash: this.#head?.snapshotHash ?? null });
    const head = await this.#readHead(channel, messages);
    if (!this.#continues(head) && !this.#begins(head)) return null;
    this.#head = head;
    await this.#send(channel, { kind: 'send', offset: this.#received });
    while (this.#received < head.snapshotBytes) await this.#readPiece(channel, messages);
    const hash = createHash('sha256').update(this.#snapshot).digest('hex');
    if (hash !== head.snapshotHash) throw violation('hash', 'is not that of the snapshot');
    return { ...head, bytes: this.#snapshot };
  }

  #continues({ snapshotHash, snapshotBytes }: ReplicaHead): boolean {
    return snapshotHash === this.#head?.snapshotHash && snapshotBytes === this.#snapshot.length;
  }

  #begins(head: ReplicaHead): boolean {
    if (head.snapshotBytes > this.#init.maxSnapshotBytes)
      throw violation('length', 'exceeds any snapshot of this model');
    if (!this.#init.wants(head)) return false;
    this.#snapshot = new Uint8Array(head.snapshotBytes);
    this.#received = 0;
    return true;
  }

  async #readHead(channel: Channel, messages: AsyncIterator<Uint8Array>): Promise<ReplicaHead> {
    const message = decodeSourceMessage(await this.#next(channel, messages));
    if (message.kind === 'busy') throw streamClosed(channel.remote, 'serves its replica to too many others at once');
    if (message.kind !== 'head') throw violation('kind', 'is not that of a head');
    return message.head;
  }

  /** Whole pieces only, so that a source cannot draw a transfer out by crumbs. */
  async #readPiece(channel: Channel, messages: AsyncIterator<Uint8Array>): Promise<void> {
    const message = decodeSourceMessage(await this.#next(channel, messages));
    if (message.kind !== 'piece') throw violation('kind', 'is not that of a piece');
    const expected = Math.min(PIECE_BYTES, this.#snapshot.length - this.#received);
    if (message.bytes.length !== expected) throw violation('piece', 'is of another length');
    this.#snapshot.set(message.bytes, this.#received);
    this.#received += expected;
    this.#init.onProgress?.(this.#received, this.#snapshot.length);
  }

  #send(channel: Channel, message: ReceiverMessage): Promise<void> {
    return beforeStall(this.#clock, channel, channel.send(encodeReceiverMessage(message)));
  }

  async #next(channel: Channel, messages: AsyncIterator<Uint8Array>): Promise<Uint8Array> {
    const { done, value } = await beforeStall(this.#clock, channel, messages.next());
    if (done) throw streamClosed(channel.remote, 'closed in the transfer of its replica');
    return value;
  }
}

function violation(field: string, problem: string): MurmurError {
  return new MurmurError({ code: 'MESSAGE_INVALID', message: 'replica transfer', field, problem });
}
