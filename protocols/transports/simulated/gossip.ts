import type { PeerName } from '../../../src/sum/origin.ts';
import type { Clock } from '../../../src/support/clock.ts';
import { assertGossipBound } from '../../network.ts';

/** To so many neighbours a message is passed on at once, as in the real network's mesh; its author tells all. */
const GOSSIP_DEGREE = 3;
/** After this much whoever has it passes it on to all whom it has not reached, as the real gossip does by its heartbeat. */
const GOSSIP_HEARTBEAT_MS = 1000;

/** A message, and whom it has reached or is on its way to. */
interface Rumour {
  readonly author: PeerName;
  readonly topic: string;
  readonly data: Uint8Array;
  /** By their numbers, and how many they are. */
  readonly reached: boolean[];
  reachedCount: number;
  /** Whoever has it. */
  readonly holders: SimulatedGossip[];
  /** So many neighbours each passes it on to. */
  degree: number;
}

/** One of the peers that a peer is connected to. */
interface Neighbour {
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
  readonly #neighbours: () => Iterable<Neighbour>;
  readonly #receivers = new Map<string, (from: PeerName, data: Uint8Array) => void>();

  constructor(
    network: { readonly self: PeerName; readonly isRunning: boolean },
    around: GossipSurroundings,
    neighbours: () => Iterable<Neighbour>,
  ) {
    this.#network = network;
    this.#around = around;
    this.#neighbours = neighbours;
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
    const rumour: Rumour = { author: self, topic, data, reached, reachedCount: 1, holders: [], degree: everybody };
    this.#spread(rumour);
    rumour.degree = GOSSIP_DEGREE;
    clock.after(GOSSIP_HEARTBEAT_MS, () => {
      if (rumour.reachedCount >= running.size) return;
      rumour.degree = everybody;
      for (const holder of rumour.holders.splice(0)) if (holder.#network.isRunning) holder.#spread(rumour);
    });
  }

  #spread(rumour: Rumour): void {
    const { author, topic, data, reached, degree } = rumour;
    let told = 0;
    rumour.holders.push(this);
    // Most who hear of it are the last to.
    if (rumour.reachedCount >= this.#around.running.size) return;
    for (const neighbour of this.#neighbours()) {
      if (told === degree) return;
      if (reached[neighbour.number]) continue;
      const { gossip } = neighbour.remote;
      const receive = gossip.#receivers.get(topic);
      if (receive === undefined) continue;
      reached[neighbour.number] = true;
      rumour.reachedCount++;
      told++;
      neighbour.gossip(data, (received) => {
        receive(author, received);
        gossip.#spread(rumour);
      });
    }
  }
}
