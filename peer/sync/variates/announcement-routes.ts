import type { Network } from '../../../protocols/network.ts';
import {
  type Announcement,
  decodeAnnouncement,
  encodeAnnouncement,
  maxAnnouncementBytes,
  type Sides,
} from '../../../protocols/variates/messages.ts';
import { VariateChannels } from '../../../protocols/variates/variate-channels.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import type { Clock } from '../../../src/system/clock.ts';
import type { SwarmNode } from '../../engine/swarm-node.ts';
import type { Member } from '../../membership/member.ts';

export interface AnnouncementRoutesComponents {
  readonly network: Network;
  readonly clock: Clock;
  readonly node: SwarmNode;
  /**
   * Called with each new announcement, including this peer's own. This peer's announcement is encoded and decoded
   * first, so that it equals what the other peers receive.
   */
  readonly deliver: (author: PeerName, announcement: Announcement) => void;
  readonly supervise: (task: Promise<void>) => void;
}

/** Delivers announcements (low-rank mean gradients) to all peers, directly or along the gossip routes of updates. */
export class AnnouncementRoutes {
  readonly #components: AnnouncementRoutesComponents;
  readonly #sides: readonly Sides[];
  readonly #channels: VariateChannels;
  /**
   * The send time of each member's latest announcement. It is used to detect duplicates, which occur while routes
   * change.
   */
  readonly #latestMs = new WeakMap<Member, number>();

  constructor(components: AnnouncementRoutesComponents, sides: readonly Sides[]) {
    const { connector, reporter } = components.node;
    this.#components = components;
    this.#sides = sides;
    this.#channels = new VariateChannels(components.network, {
      maxMessageBytes: maxAnnouncementBytes(sides),
      admits: (peer) => connector.admitsSoon(peer),
      receive: (from, message) => this.#receive(from, message),
      onInvalid: reporter.invalid,
    });
  }

  /** Registers the protocol handler. Call it before the network starts. */
  start(): void {
    this.#channels.start();
  }

  get isGossip(): boolean {
    return this.#components.node.exchange.fingerTable !== null;
  }

  /** The training peers that this peer's announcements reach. */
  get receivers(): PeerName[] {
    const { node, network } = this.#components;
    const training = node.members.trainers().filter(({ status }) => !status?.loop?.final);
    return training.map(({ name }) => name).filter((name) => this.isGossip || network.connected.has(name));
  }

  /** Sends this peer's announcement, and returns its size in bytes. */
  announce(announcement: Announcement): number {
    const { network, clock, node, deliver } = this.#components;
    const relay = { author: network.self, sentAtMs: Math.round(clock.nowMs()) };
    const message = encodeAnnouncement(this.isGossip ? { ...announcement, relay } : announcement, this.#sides);
    deliver(network.self, decodeAnnouncement(message, this.#sides));
    this.#send(
      this.isGossip ? node.exchange.source.subscribersOf(node.identity.origin) : this.receivers,
      network.self,
      message,
    );
    return message.length;
  }

  #receive(from: PeerName, message: Uint8Array): void {
    const { node, deliver } = this.#components;
    const announcement = decodeAnnouncement(message, this.#sides);
    const { relay } = announcement;
    if (relay !== undefined) {
      const author = node.members.get(relay.author);
      if (!author?.status || relay.sentAtMs <= (this.#latestMs.get(author) ?? -1)) return;
      this.#latestMs.set(author, relay.sentAtMs);
      const subscribers = [...node.exchange.source.subscribersOf(author.status.origin)];
      this.#send(
        subscribers.filter((peer) => peer !== from && peer !== author.name),
        author.name,
        message,
      );
    }
    deliver(relay?.author ?? from, announcement);
  }

  #send(peers: Iterable<PeerName>, author: PeerName, message: Uint8Array): void {
    for (const peer of peers) this.#components.supervise(this.#channels.send(peer, author, message));
  }
}
