import type { PeerName } from '../../src/sum/origin.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { Notifier } from '../../src/support/notifier.ts';
import { type Channel, type Network, streamClosed } from '../network.ts';
import {
  type ChunkBounds,
  decodeChunk,
  encodeChunk,
  maxChunkBytes,
  REDUCE_PROTOCOL,
  type ReduceChunk,
} from './messages.ts';

export interface ReduceChannelsInit extends ChunkBounds {
  readonly admits: (peer: PeerName) => Promise<boolean>;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
}

interface Incoming {
  readonly channel: Channel;
  readonly messages: AsyncIterator<Uint8Array>;
}

/** Exchanges all-reduce messages in order. The channel to each peer is opened on first use and kept open. */
export class ReduceChannels {
  readonly #network: Network;
  readonly #init: ReduceChannelsInit;
  readonly #incoming = new Map<PeerName, Incoming>();
  readonly #opened = new Notifier();
  readonly #outgoing = new Map<PeerName, Promise<Channel>>();
  #isStopped = false;

  constructor(network: Network, init: ReduceChannelsInit) {
    this.#network = network;
    this.#init = init;
  }

  /** Registers the protocol handler. Call it before the network starts. */
  start(): void {
    this.#network.handle(REDUCE_PROTOCOL, { maxMessageBytes: maxChunkBytes(this.#init) }, async (channel) => {
      if (this.#incoming.has(channel.remote) || !(await this.#init.admits(channel.remote))) return channel.abort();
      this.#incoming.set(channel.remote, { channel, messages: channel.messages()[Symbol.asyncIterator]() });
      this.#opened.notify();
    });
  }

  get self(): PeerName {
    return this.#network.self;
  }

  /** Sends a message to a peer. Throws STREAM_CLOSED. */
  async send(to: PeerName, part: ReduceChunk): Promise<void> {
    const opening = this.#outgoing.get(to) ?? this.#network.open(to, REDUCE_PROTOCOL, { maxMessageBytes: 0 });
    this.#outgoing.set(to, opening);
    await (await opening).send(encodeChunk(part));
  }

  /**
   * Receives the next message from a peer. Throws MESSAGE_INVALID if it does not have the given turn, step and length,
   * and STREAM_CLOSED if the channel closes or `signal` aborts.
   */
  async receive(
    from: PeerName,
    { turn, step, length }: { turn: number; step: number; length?: number },
    signal: AbortSignal,
  ): Promise<ReduceChunk> {
    const part = await this.#next(from, signal).catch((error) => this.#refuse(from, error));
    if (part.turn === turn && part.step === step && part.values.length === (length ?? part.values.length)) return part;
    const problem =
      `expected ${length ?? 'any'} values for step ${step} of all-reduce ${turn}, ` +
      `but got ${part.values.length} for step ${part.step} of all-reduce ${part.turn}`;
    const failure = { code: 'MESSAGE_INVALID', message: 'all-reduce message', field: 'step', problem } as const;
    return this.#refuse(from, new MurmurError(failure));
  }

  stop(): void {
    this.#isStopped = true;
    for (const { channel } of this.#incoming.values()) channel.abort();
    for (const opening of this.#outgoing.values()) {
      opening.then(
        (channel) => channel.abort(),
        () => {},
      );
    }
    this.#opened.notify();
  }

  #refuse(from: PeerName, error: unknown): never {
    if (isFailure(error, 'MESSAGE_INVALID')) this.#init.onInvalid(from, error.message);
    throw error;
  }

  async #next(from: PeerName, signal: AbortSignal): Promise<ReduceChunk> {
    while (!this.#incoming.has(from) && !signal.aborted && !this.#isStopped) await this.#opened.wait(signal);
    const incoming = this.#incoming.get(from);
    const end = () => incoming?.channel.abort();
    signal.addEventListener('abort', end, { once: true });
    try {
      const message = signal.aborted ? undefined : await incoming?.messages.next();
      const part = message && !message.done ? decodeChunk(message.value, this.#init) : null;
      if (part !== null) return part;
      throw streamClosed(from, 'stopped participating in the all-reduce');
    } finally {
      signal.removeEventListener('abort', end);
    }
  }
}
