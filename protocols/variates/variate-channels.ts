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

/** Sends announcements on one channel per peer. Each replaces the last, so none is queued or sent again. */
export class VariateChannels {
  readonly #network: Network;
  readonly #init: VariateChannelsInit;
  readonly #outgoing = new Map<PeerName, Channel>();
  readonly #busy = new Set<PeerName>();

  /** Registers the protocol handler, so it must be called before the network starts. */
  constructor(network: Network, init: VariateChannelsInit) {
    this.#network = network;
    this.#init = init;
    network.handle(VARIATES_PROTOCOL, init, (channel) => void this.#serve(channel));
    network.onConnection((peer) => this.#discard(peer));
  }

  async send(to: PeerName, message: Uint8Array): Promise<void> {
    if (this.#busy.has(to)) return;
    this.#busy.add(to);
    try {
      const options = { maxMessageBytes: 1, isResumable: true };
      const channel = this.#outgoing.get(to) ?? (await this.#network.open(to, VARIATES_PROTOCOL, options));
      this.#outgoing.set(to, channel);
      await channel.send(message);
    } catch (error) {
      if (!isFailure(error)) throw error;
      this.#discard(to);
    } finally {
      this.#busy.delete(to);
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
