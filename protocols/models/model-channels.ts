import type { PeerName } from '../../src/sum/origin.ts';
import { isFailure } from '../../src/support/errors.ts';
import { type Channel, type Network, streamClosed } from '../network.ts';
import { decodeModelPart, encodeModelPart, MODELS_PROTOCOL, type ModelPart, maxModelBytes } from './messages.ts';

export interface ModelChannelsInit {
  /** Number of model parameters. */
  readonly size: number;
  readonly admits: (peer: PeerName) => Promise<boolean>;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
  /** Handles a fragment from another peer. Resolves with the response, or null to send none. */
  readonly receive: (part: ModelPart, from: PeerName) => Promise<ModelPart | null>;
}

interface OutgoingChannel {
  readonly channel: Channel;
  readonly responses: AsyncIterator<Uint8Array>;
}

/** Exchanges model fragments with other peers. The channel to each peer is opened on first use and kept open. */
export class ModelChannels {
  readonly #network: Network;
  readonly #init: ModelChannelsInit;
  readonly #outgoing = new Map<PeerName, Promise<OutgoingChannel>>();
  readonly #incoming = new Set<Channel>();

  constructor(network: Network, init: ModelChannelsInit) {
    this.#network = network;
    this.#init = init;
  }

  /** Registers the protocol handler. Call it before the network starts. */
  start(): void {
    this.#network.handle(MODELS_PROTOCOL, { maxMessageBytes: maxModelBytes(this.#init.size) }, (channel) => {
      void this.#serve(channel);
    });
  }

  /** Sends a fragment without waiting for a response. Throws STREAM_CLOSED. */
  async send(to: PeerName, part: ModelPart): Promise<void> {
    await this.#withChannel(to, ({ channel }) => channel.send(encodeModelPart(part)));
  }

  /**
   * Sends a fragment and resolves with the response. Only one request per peer may be outstanding. Throws STREAM_CLOSED
   * or MESSAGE_INVALID.
   */
  request(to: PeerName, part: ModelPart): Promise<ModelPart> {
    return this.#withChannel(to, async ({ channel, responses }) => {
      await channel.send(encodeModelPart(part));
      const { done, value } = await responses.next();
      if (done) throw streamClosed(to, 'closed the stream without sending its model');
      return this.#read(to, value);
    });
  }

  stop(): void {
    for (const channel of this.#incoming) channel.abort();
    for (const opening of this.#outgoing.values()) {
      opening.then(
        ({ channel }) => channel.abort(),
        () => {},
      );
    }
  }

  /** Runs `action` on the channel to a peer. After a failure the channel is discarded, and the next call reopens it. */
  async #withChannel<T>(to: PeerName, action: (opening: OutgoingChannel) => Promise<T>): Promise<T> {
    const opening = this.#outgoing.getOrInsertComputed(to, () => this.#open(to));
    try {
      return await action(await opening);
    } catch (error) {
      this.#outgoing.delete(to);
      opening.then(
        ({ channel }) => channel.abort(),
        () => {},
      );
      throw error;
    }
  }

  async #open(to: PeerName): Promise<OutgoingChannel> {
    const maxMessageBytes = maxModelBytes(this.#init.size);
    const channel = await this.#network.open(to, MODELS_PROTOCOL, { maxMessageBytes });
    return { channel, responses: channel.messages()[Symbol.asyncIterator]() };
  }

  async #serve(channel: Channel): Promise<void> {
    const { admits, receive } = this.#init;
    this.#incoming.add(channel);
    try {
      if (!(await admits(channel.remote))) return;
      for await (const message of channel.messages()) {
        const response = await receive(this.#read(channel.remote, message), channel.remote);
        if (response !== null) await channel.send(encodeModelPart(response));
      }
    } catch (error) {
      if (!isFailure(error)) throw error;
    } finally {
      this.#incoming.delete(channel);
      channel.abort();
    }
  }

  #read(from: PeerName, message: Uint8Array): ModelPart {
    try {
      return decodeModelPart(message, this.#init.size);
    } catch (error) {
      if (isFailure(error, 'MESSAGE_INVALID')) this.#init.onInvalid(from, error.message);
      throw error;
    }
  }
}
