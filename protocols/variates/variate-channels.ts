import type { PeerName } from '../../src/sum/origin.ts';
import { isFailure } from '../../src/support/errors.ts';
import type { Channel, Network } from '../network.ts';
import { VARIATES_PROTOCOL } from './messages.ts';

export interface VariateChannelsInit {
  readonly maxMessageBytes: number;
  readonly admits: (peer: PeerName) => Promise<boolean>;
  /** May throw MESSAGE_INVALID. */
  readonly receive: (from: PeerName, message: Uint8Array) => void;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
}

/** Sends announcements on one channel per peer. Each replaces its author's last, so none is sent again. */
export class VariateChannels {
  readonly #network: Network;
  readonly #init: VariateChannelsInit;
  readonly #outgoing = new Map<PeerName, Channel>();
  /** For each peer with a send in progress, the messages that have yet to be written, by author. */
  readonly #queues = new Map<PeerName, Map<PeerName, Uint8Array>>();

  constructor(network: Network, init: VariateChannelsInit) {
    this.#network = network;
    this.#init = init;
  }

  /** Registers the protocol handler. Call it before the network starts. */
  start(): void {
    this.#network.handle(VARIATES_PROTOCOL, this.#init, (channel) => void this.#serve(channel));
    this.#network.onConnection((peer) => this.#discard(peer));
  }

  async send(to: PeerName, author: PeerName, message: Uint8Array): Promise<void> {
    const waiting = this.#queues.get(to);
    if (waiting !== undefined) {
      waiting.set(author, message);
      return;
    }
    const queue = new Map([[author, message]]);
    this.#queues.set(to, queue);
    try {
      const options = { maxMessageBytes: 1, isResumable: true };
      const channel = this.#outgoing.get(to) ?? (await this.#network.open(to, VARIATES_PROTOCOL, options));
      this.#outgoing.set(to, channel);
      for (const [name, next] of queue) {
        await channel.send(next);
        // This also drops one that came during the write, because the link cannot keep up.
        queue.delete(name);
      }
    } catch (error) {
      if (!isFailure(error)) throw error;
      this.#discard(to);
    } finally {
      this.#queues.delete(to);
    }
  }

  #discard(peer: PeerName): void {
    this.#outgoing.get(peer)?.abort();
    this.#outgoing.delete(peer);
  }

  async #serve(channel: Channel): Promise<void> {
    const { admits, receive, onInvalid } = this.#init;
    try {
      if (await admits(channel.remote))
        for await (const message of channel.messages()) receive(channel.remote, message);
    } catch (error) {
      if (!isFailure(error)) throw error;
      if (error.code === 'MESSAGE_INVALID') onInvalid(channel.remote, error.message);
    } finally {
      channel.abort();
    }
  }
}
