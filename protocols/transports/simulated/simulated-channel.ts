import type { PeerName } from '../../../src/sum/origin.ts';
import { sameBits } from '../../../src/support/bytes.ts';
import { joinPieces } from '../../../src/support/spool.ts';
import { type Channel, type ChannelOptions, messageTooLong, streamClosed } from '../../network.ts';

/** Delivers a channel's messages to the other end. */
export interface Carrier {
  /** Simulates sending `bytes` bytes, and calls `arrive` on delivery. */
  carry(bytes: number, arrive: () => void): void;
  /** Returns the message itself or, if corruption is injected, a corrupted copy. */
  maybeCorrupt(message: Uint8Array): Uint8Array;
}

/** A sender blocks once more than this many bytes are unread. This matches the libp2p transport's stream window. */
export const MAX_UNREAD_BYTES = 2 ** 20;

/** Called when both directions of a channel are done. `problem` is null after a clean close. */
export type Ended = (channel: SimulatedChannel, problem: string | null) => void;

/** One end of a simulated channel. `pair` connects two ends. */
export class SimulatedChannel implements Channel {
  readonly remote: PeerName;
  /** Counts only the messages that are slow enough to report their progress. */
  bytesMoved = 0;
  readonly #carrier: Carrier;
  readonly #maxMessageBytes: number;
  readonly #ended: Ended;
  readonly #inbox: Uint8Array[] = [];
  /** Bytes sent but not yet read at the other end. */
  #unreadBytes = 0;
  /** Set by `pair`, before anything is sent. */
  #other: SimulatedChannel | undefined;
  #closedHere = false;
  #remoteEnded = false;
  #lost: string | null = null;
  #wakeReader = () => {};
  #waitingSenders: (() => void)[] = [];

  constructor(remote: PeerName, carrier: Carrier, options: ChannelOptions, ended: Ended) {
    this.remote = remote;
    this.#carrier = carrier;
    this.#maxMessageBytes = options.maxMessageBytes;
    const abort = () => this.abort();
    options.signal?.addEventListener('abort', abort, { once: true });
    this.#ended = (channel, problem) => {
      options.signal?.removeEventListener('abort', abort);
      ended(channel, problem);
    };
  }

  static pair(one: SimulatedChannel, other: SimulatedChannel): void {
    one.#other = other;
    other.#other = one;
  }

  async send(...pieces: readonly Uint8Array[]): Promise<void> {
    if (this.#closedHere || this.#lost !== null) throw this.#closed();
    // Neither side modifies the bytes, so a single piece does not need to be copied.
    const sent = this.#carrier.maybeCorrupt(pieces.length === 1 ? pieces[0]! : joined(pieces));
    this.#unreadBytes += charge(sent);
    this.#carrier.carry(sent.byteLength, () => this.#other!.#receive(sent));
    while (this.#unreadBytes > MAX_UNREAD_BYTES) {
      await new Promise<void>((resolve) => this.#waitingSenders.push(resolve));
      if (this.#lost !== null) throw this.#closed();
    }
  }

  async *messages(): AsyncIterable<Uint8Array> {
    for (;;) {
      const message = this.#inbox.shift();
      if (message !== undefined) {
        this.#other!.#taken(message);
        if (message.byteLength > this.#maxMessageBytes) {
          this.abort();
          throw messageTooLong(message.byteLength, this.#maxMessageBytes);
        }
        yield message;
      } else if (this.#remoteEnded) {
        return;
      } else if (this.#lost !== null) {
        throw this.#closed();
      } else {
        await new Promise<void>((resolve) => {
          this.#wakeReader = resolve;
        });
      }
    }
  }

  async close(): Promise<void> {
    if (this.#closedHere || this.#lost !== null) return;
    this.#closedHere = true;
    this.#carrier.carry(0, () => {
      // The channel is still unpaired if the network stops while it is opening.
      const other = this.#other;
      if (other !== undefined) other.#end();
    });
    if (this.#remoteEnded) this.#ended(this, null);
  }

  abort(): void {
    if (this.#lost !== null) return;
    this.#inbox.length = 0;
    this.lose('the channel was aborted locally');
    this.#carrier.carry(0, () => this.#other?.lose('aborted the channel'));
  }

  /** Records that a part of a message from this end has reached the other. */
  recordProgress(bytes: number): void {
    this.bytesMoved += bytes;
    this.#other!.bytesMoved += bytes;
  }

  /** Fails the channel because the connection was lost or either end aborted. */
  lose(problem: string): void {
    if (this.#lost !== null) return;
    this.#lost = problem;
    this.#wakeReader();
    this.#wakeSenders();
    this.#ended(this, problem);
  }

  #receive(message: Uint8Array): void {
    if (this.#lost !== null) return;
    this.#inbox.push(message);
    this.#wakeReader();
  }

  #end(): void {
    if (this.#lost !== null) return;
    this.#remoteEnded = true;
    this.#wakeReader();
    if (this.#closedHere) this.#ended(this, null);
  }

  #taken(message: Uint8Array): void {
    this.#unreadBytes -= charge(message);
    if (this.#unreadBytes <= MAX_UNREAD_BYTES) this.#wakeSenders();
  }

  #wakeSenders(): void {
    for (const wake of this.#waitingSenders.splice(0)) wake();
  }

  #closed() {
    return streamClosed(this.remote, this.#lost ?? 'the channel was closed locally');
  }
}

/** Caches the last concatenation, because a peer usually sends the same message to several peers in a row. */
let latest: { readonly pieces: readonly Uint8Array[]; readonly whole: Uint8Array } = {
  pieces: [],
  whole: new Uint8Array(0),
};

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const isLatest =
    latest.pieces.length === pieces.length && pieces.every((piece, place) => sameBits(piece, latest.pieces[place]!));
  if (!isLatest) latest = { pieces, whole: joinPieces(pieces) };
  return latest.whole;
}

/** Returns the window space that a message uses. Even an empty message uses one byte. */
function charge(message: Uint8Array): number {
  return message.byteLength + 1;
}
