import type { PeerName } from '../../../src/sum/origin.ts';
import type { Random } from '../../../src/support/random.ts';
import type { Clock } from '../../../src/system/clock.ts';
import type { Network } from '../../network.ts';
import { ConnectionEpochs } from './connection-epochs.ts';
import { type LinkSettings, type Links, linksOf } from './link-settings.ts';
import { NetworkPartitions } from './network-partitions.ts';
import { type HubState, SimulatedNetwork } from './simulated-network.ts';
import type { Trace } from './trace.ts';

/** A blocked connection is dropped after this long, which matches the failure detection timeout. */
export const SILENT_CONNECTION_MS = 30_000;

export interface HubComponents {
  readonly clock: Clock;
  readonly random: Random;
  /** Receives an event for every connection and message. */
  readonly trace?: Trace | undefined;
}

/** Connects the simulated networks of the peers in one process through seeded links, and injects faults. */
export class SimulatedHub {
  readonly #shared: HubState;

  constructor({ clock, random, trace }: HubComponents, settings: LinkSettings | Links) {
    this.#shared = {
      clock,
      random,
      trace,
      links: linksOf(settings),
      networkPartitions: new NetworkPartitions(),
      connectionEpochs: new ConnectionEpochs(),
      ending: new Set(),
      running: new Map(),
      numbers: new Map(),
    };
  }

  /** Creates a peer's network, not yet started. The name of a stopped or crashed peer can be reused. */
  network(name: PeerName): Network {
    return new SimulatedNetwork(name, this.#shared);
  }

  /** Like `network`, for a dedicated relay. Every peer connects to it as soon as both run. */
  relay(name: PeerName): Network {
    return new SimulatedNetwork(name, this.#shared, true);
  }

  /** Changes the link settings for all messages sent from now on. */
  relink(settings: LinkSettings | Links): void {
    this.#shared.links = linksOf(settings);
  }

  /** Partitions these peers from all others, replacing any previous partition. Pass no names to heal the network. */
  partition(...names: readonly PeerName[]): void {
    this.#shared.networkPartitions.partition(names);
    for (const network of this.#networks()) network.applyPartition();
  }

  /**
   * Blocks traffic from `from` to `to` in that direction only, replacing any previous block. Pass empty lists to
   * unblock. As with TCP, blocked messages are queued, new connections fail, and existing ones eventually time out.
   */
  block(from: readonly PeerName[], to: readonly PeerName[]): void {
    const { networkPartitions, clock, ending } = this.#shared;
    networkPartitions.block(from, to);
    for (const network of this.#networks()) network.release();
    for (const link of [...ending]) link.release();
    const { blockCount } = networkPartitions;
    clock.after(SILENT_CONNECTION_MS, () => {
      if (networkPartitions.blockCount !== blockCount) return;
      for (const network of this.#networks()) network.dropBlockedConnections();
    });
  }

  /** Drops the connection between two peers, losing the messages in flight. They may reconnect. */
  disconnect(one: PeerName, other: PeerName): void {
    this.#shared.running.get(one)?.disconnect(other);
  }

  /** Crashes a peer, dropping its connections and its undelivered messages. */
  cut(name: PeerName): void {
    this.#shared.running.get(name)?.cut();
  }

  #networks(): SimulatedNetwork[] {
    return [...this.#shared.running.values()];
  }
}
