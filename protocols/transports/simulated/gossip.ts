import type { PeerName } from '../../../src/sum/origin.ts';
import type { Clock } from '../../../src/system/clock.ts';
import { assertGossipBound } from '../../network.ts';

/** Number of neighbors to which a peer forwards a message, as over libp2p. The author sends to all its neighbors. */
const GOSSIP_DEGREE = 3;
/** After this delay, a message is forwarded to every neighbor it has not reached. This models gossipsub's heartbeat. */
const GOSSIP_HEARTBEAT_MS = 1000;

/** A gossip message and the state of its propagation. */
interface Broadcast {
  readonly author: PeerName;
  readonly topic: string;
  readonly data: Uint8Array;
  /** Whether the message has been sent to each peer, by gossip index. */
  readonly reached: boolean[];
  reachedCount: number;
  /** The peers that have received the message. */
  readonly holders: SimulatedGossip[];
  /** Number of neighbors to which each peer forwards the message. */
  degree: number;
}

/** A directly connected peer. */
interface Neighbor {
  readonly remote: { readonly gossip: SimulatedGossip };
  /** The neighbor's gossip index. */
  readonly number: number;
  gossip(data: Uint8Array, receive: (received: Uint8Array) => void): void;
}

export interface SharedGossipState {
  readonly clock: Clock;
  readonly running: ReadonlyMap<PeerName, unknown>;
  /** A dense index for every peer name seen so far, so that delivery can be tracked in fast arrays. */
  readonly numbers: Map<PeerName, number>;
}

/** One peer's part in an idealized gossip: each message reaches every connected subscriber exactly once. */
export class SimulatedGossip {
  readonly number: number;
  readonly #network: { readonly self: PeerName; readonly isRunning: boolean };
  readonly #shared: SharedGossipState;
  readonly #neighbors: () => Iterable<Neighbor>;
  readonly #receivers = new Map<string, (from: PeerName, data: Uint8Array) => void>();

  constructor(
    network: { readonly self: PeerName; readonly isRunning: boolean },
    shared: SharedGossipState,
    neighbors: () => Iterable<Neighbor>,
  ) {
    this.#network = network;
    this.#shared = shared;
    this.#neighbors = neighbors;
    this.number = shared.numbers.getOrInsert(network.self, shared.numbers.size);
  }

  subscribe(topic: string, receive: (from: PeerName, data: Uint8Array) => void): void {
    this.#receivers.set(topic, receive);
  }

  publish(topic: string, data: Uint8Array): void {
    assertGossipBound(data);
    const { self } = this.#network;
    const { clock, running, numbers } = this.#shared;
    const everybody = Number.POSITIVE_INFINITY;
    const reached = new Array<boolean>(numbers.size).fill(false);
    reached[this.number] = true;
    const broadcast: Broadcast = {
      author: self,
      topic,
      data,
      reached,
      reachedCount: 1,
      holders: [],
      degree: everybody,
    };
    this.#spread(broadcast);
    broadcast.degree = GOSSIP_DEGREE;
    clock.after(GOSSIP_HEARTBEAT_MS, () => {
      if (broadcast.reachedCount >= running.size) return;
      broadcast.degree = everybody;
      for (const holder of broadcast.holders.splice(0)) if (holder.#network.isRunning) holder.#spread(broadcast);
    });
  }

  #spread(broadcast: Broadcast): void {
    const { author, topic, data, reached, degree } = broadcast;
    let sent = 0;
    broadcast.holders.push(this);
    // Fast path: by the time most peers receive a message, it has already been sent to all the others.
    if (broadcast.reachedCount >= this.#shared.running.size) return;
    for (const neighbor of this.#neighbors()) {
      if (sent === degree) return;
      if (reached[neighbor.number]) continue;
      const { gossip } = neighbor.remote;
      const receive = gossip.#receivers.get(topic);
      if (receive === undefined) continue;
      reached[neighbor.number] = true;
      broadcast.reachedCount++;
      sent++;
      neighbor.gossip(data, (received) => {
        receive(author, received);
        gossip.#spread(broadcast);
      });
    }
  }
}
