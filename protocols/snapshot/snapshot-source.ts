import type { PeerName } from '../../src/sum/origin.ts';
import { invalidMessage, isFailure, type MurmurError } from '../../src/support/errors.ts';
import type { Clock } from '../../src/system/clock.ts';
import { withStallTimeout } from '../download.ts';
import type { Channel, Network, NetworkAndClock } from '../network.ts';
import { MAX_REQUEST_BYTES, MAX_TRANSFERS, PIECE_BYTES, SNAPSHOT_PROTOCOL } from './constants.ts';
import { decodeReceiverMessage, encodeSourceMessage, type ReceiverMessage, type SourceMessage } from './messages.ts';
import { type EncodedSnapshot, RecentSnapshots } from './recent-snapshots.ts';

export interface SnapshotSourceInit {
  /** Returns whether `peer` has completed the handshake. Requests from other peers are rejected. */
  readonly admits: (peer: PeerName) => boolean;
  /** Takes a snapshot of the shared sum, together with its version vector. Briefly pauses training. */
  readonly snapshot: () => Promise<EncodedSnapshot>;
  /** Returns the sample count of each peer, so that a joining peer starts at the right point in the schedule. */
  readonly samples: () => readonly (readonly [PeerName, number])[];
  readonly onInvalid: (peer: PeerName, problem: string) => void;
  readonly onProgress?: (peer: PeerName, sentBytes: number, totalBytes: number) => void;
}

/** Serves snapshots of the shared sum to peers that joined late or fell too far behind. */
export class SnapshotSource {
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #init: SnapshotSourceInit;
  readonly #snapshots: RecentSnapshots;
  /** Active transfers, at most one per receiver. */
  readonly #transfers = new Map<PeerName, Channel>();
  #stopped = false;

  constructor({ network, clock }: NetworkAndClock, init: SnapshotSourceInit) {
    this.#network = network;
    this.#clock = clock;
    this.#init = init;
    this.#snapshots = new RecentSnapshots(clock, init.snapshot);
  }

  /** Registers the protocol handler. Call it before the network starts. */
  start(): void {
    this.#network.handle(SNAPSHOT_PROTOCOL, { maxMessageBytes: MAX_REQUEST_BYTES }, (channel) => {
      void this.#serve(channel);
    });
  }

  /** Call after the shared sum has been replaced, so that new requests get a fresh snapshot. */
  invalidate(): void {
    this.#snapshots.invalidate();
  }

  /** Aborts all transfers and clears the snapshot cache. */
  stop(): void {
    this.#stopped = true;
    for (const channel of this.#transfers.values()) channel.abort();
    this.#snapshots.close();
  }

  async #serve(channel: Channel): Promise<void> {
    const { remote } = channel;
    if (this.#stopped || !this.#init.admits(remote)) return channel.abort();
    // A new request means that the receiver has abandoned its previous stream, even if that still looks open here.
    this.#transfers.get(remote)?.abort();
    this.#transfers.delete(remote);
    const busy = this.#transfers.size >= MAX_TRANSFERS;
    if (!busy) this.#transfers.set(remote, channel);
    try {
      if (busy) await this.#refuse(channel);
      else await this.#transfer(channel);
    } catch (error) {
      channel.abort();
      if (isFailure(error, 'MESSAGE_INVALID')) this.#init.onInvalid(remote, error.message);
      // Other expected failures come from the link or the local accumulator, and the peer reports those elsewhere.
      else if (!isFailure(error)) throw error;
    } finally {
      if (this.#transfers.get(remote) === channel) this.#transfers.delete(remote);
    }
  }

  async #refuse(channel: Channel): Promise<void> {
    await this.#send(channel, { kind: 'busy' });
    await withStallTimeout(this.#clock, channel, channel.close());
  }

  /** Serves one transfer until the receiver closes the stream, which it may do without downloading the snapshot. */
  async #transfer(channel: Channel): Promise<void> {
    const messages = channel.messages()[Symbol.asyncIterator]();
    const first = await this.#next(channel, messages);
    if (first === null) return channel.close();
    if (first.kind !== 'ask') throw violation('the first message must be a request');
    const kept = first.snapshotHash === null ? null : this.#snapshots.find(first.snapshotHash);
    const snapshot = kept ?? (await this.#snapshots.current());
    const { vector, bytes, hash } = snapshot;
    const head = { vector, samples: this.#init.samples(), snapshotBytes: bytes.length, snapshotHash: hash };
    await this.#send(channel, { kind: 'head', head });
    const answer = await this.#next(channel, messages);
    if (answer !== null) await this.#sendPieces(channel, snapshot, answer);
    await withStallTimeout(this.#clock, channel, channel.close());
    if (answer !== null && (await this.#next(channel, messages)) !== null) {
      throw violation('unexpected message after the transfer');
    }
  }

  async #sendPieces(channel: Channel, { bytes, hash }: EncodedSnapshot, answer: ReceiverMessage): Promise<void> {
    if (answer.kind !== 'send') throw violation('only one request is allowed per stream');
    if (answer.offset > bytes.length) throw violation('the offset is beyond the end of the snapshot');
    for (let at = answer.offset; at < bytes.length; at += PIECE_BYTES) {
      await this.#send(channel, { kind: 'piece', bytes: bytes.subarray(at, at + PIECE_BYTES) });
      this.#init.onProgress?.(channel.remote, Math.min(bytes.length, at + PIECE_BYTES), bytes.length);
    }
    // Extend the snapshot's lifetime, in case the last pieces are lost and the receiver needs to resume.
    this.#snapshots.find(hash);
  }

  #send(channel: Channel, message: SourceMessage): Promise<void> {
    return withStallTimeout(this.#clock, channel, channel.send(...encodeSourceMessage(message)));
  }

  /** Returns the next message, or null if the receiver has closed the stream. */
  async #next(channel: Channel, messages: AsyncIterator<Uint8Array>): Promise<ReceiverMessage | null> {
    const { done, value } = await withStallTimeout(this.#clock, channel, messages.next());
    return done ? null : decodeReceiverMessage(value);
  }
}

function violation(problem: string): MurmurError {
  return invalidMessage('snapshot request', 'kind', problem);
}
