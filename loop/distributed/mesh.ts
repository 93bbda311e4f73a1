import type { Channel, Network } from '../../protocols/network.ts';
import { addressOf } from '../../protocols/transports/simulated/addresses.ts';
import type { SimulatedHub } from '../../protocols/transports/simulated/hub.ts';
import { peerIndex, peerName } from '../../runner/simulator/virtual-peer.ts';

const PROTOCOL = '/murmuration/reduce/gloo';
/** A message is sent in pieces, so that it shares the uplink with others. Only its length matters. */
const PIECE = new Uint8Array(2 ** 16);
const OPTIONS = { maxMessageBytes: PIECE.length };

interface Route {
  readonly channel: Channel;
  /** The key that each piece in flight completes, if any. */
  readonly keys: (string | null)[];
}

/** Connects every rank with every other one over the simulated links, and delivers messages by their keys. */
export class Mesh {
  readonly #networks: readonly Network[];
  readonly #routes = new Map<string, Route>();
  /** Holds a message's key from its arrival or from the wait for it, whichever comes first, until the other. */
  readonly #arrivals = new Map<string, PromiseWithResolvers<void>>();
  readonly #onLost: (rank: number, other: number) => void;

  /** @param onLost Called when a connection is lost. Its messages then never arrive. */
  constructor(hub: SimulatedHub, ranks: number, onLost: (rank: number, other: number) => void) {
    this.#networks = Array.from({ length: ranks }, (_, rank) => hub.network(peerName(rank)));
    this.#onLost = onLost;
  }

  async connect(): Promise<void> {
    for (const [rank, network] of this.#networks.entries()) {
      network.handle(PROTOCOL, OPTIONS, (channel) => void this.#serve(rank, channel));
      await network.start();
    }
    const dials = this.#networks.flatMap((network, rank) =>
      this.#networks.slice(0, rank).map(async ({ self }) => {
        await network.dial(addressOf(self));
        void this.#serve(rank, await network.open(self, PROTOCOL, OPTIONS));
      }),
    );
    await Promise.all(dials);
  }

  trafficOf(rank: number): ReturnType<Network['traffic']> {
    return this.#networks[rank]!.traffic();
  }

  /** As in Gloo, the bytes leave once the receiver has said that it is ready. Resolves when they have been queued. */
  async send(from: number, to: number, key: string, bytes: number): Promise<void> {
    await this.#meet(`${to}>${from} ready ${key}`);
    await this.#transmit(from, to, key, bytes);
  }

  async receive(from: number, to: number, key: string): Promise<void> {
    await this.#transmit(to, from, `ready ${key}`, 0);
    await this.#meet(`${from}>${to} ${key}`);
  }

  async #transmit(from: number, to: number, key: string, bytes: number): Promise<void> {
    const { channel, keys } = this.#routes.get(`${from}>${to}`)!;
    let left = bytes;
    do {
      const piece = PIECE.subarray(0, left);
      left -= piece.length;
      keys.push(left === 0 ? key : null);
      await channel.send(piece).catch(() => this.#onLost(from, to));
    } while (left > 0);
  }

  async #serve(rank: number, channel: Channel): Promise<void> {
    const other = peerIndex(channel.remote);
    this.#routes.set(`${rank}>${other}`, { channel, keys: [] });
    try {
      for await (const _ of channel.messages()) {
        const key = this.#routes.get(`${other}>${rank}`)!.keys.shift();
        if (key !== null) void this.#meet(`${other}>${rank} ${key}`, true);
      }
    } catch {
      this.#onLost(rank, other);
    }
  }

  #meet(key: string, hasArrived = false): Promise<void> {
    const arrival = this.#arrivals.get(key) ?? Promise.withResolvers<void>();
    if (!this.#arrivals.delete(key)) this.#arrivals.set(key, arrival);
    if (hasArrived) arrival.resolve();
    return arrival.promise;
  }
}
