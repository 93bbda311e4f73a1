import type { PeerName } from '../../../src/sum/origin.ts';
import type { Clock } from '../../../src/support/clock.ts';
import { assertGossipBound } from '../../network.ts';

/** To so many neighbors a message is passed on at once, as in the real network's mesh; its author tells all. */
const GOSSIP_DEGREE = 3;
/** After this much whoever has it passes it on to all whom it has not reached, as the real gossip does by its heartbeat. */
const GOSSIP_HEARTBEAT_MS = 1000;

/** A message, and whom it has reached or is on its way to. */
interface Rumor {
  readonly author: PeerName;
  readonly topic: string;
  readonly data: Uint8Array;
  /** By their numbers, and how many they are. */
  readonly reached: boolean[];
  reachedCount: number;
  /** Whoever has it. */
  readonly holders: SimulatedGossip[];
  /** So many neighbors each passes it on to. */
  degree: number;
}

/** One of the peers that a peer is connected to. */
interface Neighbor {
  readonly remote: { readonly gossip: SimulatedGossip };
  /** The remote's. */
  readonly number: number;
  gossip(data: Uint8Array, receive: (received: Uint8Array) => void): void;
}

export interface GossipSurroundings {
  readonly clock: Clock;
  readonly running: ReadonlyMap<PeerName, unknown>;
  /** One for every name that there ever was, from 0 on: to ask thousands of times a second who has heard what. */
  readonly numbers: Map<PeerName, number>;
}

/** A peer's part in an ideal gossip: every subscriber that can be reached through subscribers gets each message once. */
export class SimulatedGossip {
  readonly number: number;
  readonly #network: { readonly self: PeerName; readonly isRunning: boolean };
  readonly #around: GossipSurroundings;
  readonly #neighbors: () => Iterable<Neighbor>;
  readonly #receivers = new Map<string, (from: PeerName, data: Uint8Array) => void>();

  constructor(
    network: { readonly self: PeerName; readonly isRunning: boolean },
    around: GossipSurroundings,
    neighbors: () => Iterable<Neighbor>,
  ) {
    this.#network = network;
    this.#around = around;
    this.#neighbors = neighbors;
    this.number = around.numbers.get(network.self) ?? around.numbers.size;
    around.numbers.set(network.self, this.number);
  }

  subscribe(topic: string, receive: (from: PeerName, data: Uint8Array) => void): void {
    this.#receivers.set(topic, receive);
  }

  publish(topic: string, data: Uint8Array): void {
    assertGossipBound(data);
    const { self } = this.#network;
    const { clock, running, numbers } = this.#around;
    const everybody = Number.POSITIVE_INFINITY;
    const reached = new Array<boolean>(numbers.size).fill(false);
    reached[this.number] = true;
    const rumor: Rumor = { author: self, topic, data, reached, reachedCount: 1, holders: [], degree: everybody };
    this.#spread(rumor);
    rumor.degree = GOSSIP_DEGREE;
    clock.after(GOSSIP_HEARTBEAT_MS, () => {
      if (rumor.reachedCount >= running.size) return;
      rumor.degree = everybody;
      for (const holder of rumor.holders.splice(0)) if (holder.#network.isRunning) holder.#spread(rumor);
    });
  }

  #spread(rumor: Rumor): void {
    const { author, topic, data, reached, degree } = rumor;
    let told = 0;
    rumor.holders.push(this);
    // Most who hear of it are the last to.
    if (rumor.reachedCount >= this.#around.running.size) return;
    for (const neighbor of this.#neighbors()) {
      if (told === degree) return;
      if (reached[neighbor.number]) continue;
      const { gossip } = neighbor.remote;
      const receive = gossip.#receivers.get(topic);
      if (receive === undefined) continue;
      reached[neighbor.number] = true;
      rumor.reachedCount++;
      told++;
      neighbor.gossip(data, (received) => {
        receive(author, received);
        gossip.#spread(rumor);
      });
    }
  }
}
