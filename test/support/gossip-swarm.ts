import { GossipFeeds } from '../../peer/feeds/gossip-feeds.ts';
import { Connector } from '../../peer/membership/connector.ts';
import { FingerTable } from '../../peer/membership/finger-table.ts';
import { Neighbors } from '../../peer/membership/neighbors.ts';
import { Hello } from '../../protocols/hello/hello.ts';
import type { Channel, Network } from '../../protocols/network.ts';
import { MAX_SUBSCRIPTION_BYTES, UPDATES_PROTOCOL } from '../../protocols/updates/constants.ts';
import { decodeReceiverMessage } from '../../protocols/updates/messages.ts';
import { type Scope, scopesOverlap } from '../../protocols/updates/scope.ts';
import { manifestDigests } from '../../src/config/run-identity.ts';
import { frameLayout } from './frames.ts';
import { testManifest } from './manifest.ts';
import type { SimulatedWorld } from './simulated-world.ts';
import { statusOf } from './status.ts';
import { UpdateNode } from './update-node.ts';

const digests = manifestDigests(testManifest());

/** A peer without a replica that gossips: its statuses reach the others by the test's hand, everything else is real. */
export interface Gossiper {
  readonly node: UpdateNode;
  readonly feeds: GossipFeeds;
  readonly connector: Connector;
  readonly neighbors: Neighbors;
}

/** Gossiping peers that hear of each other once a second. */
export class GossipSwarm {
  readonly peers: Gossiper[] = [];
  readonly tooFarBehind: string[] = [];
  /** Feeds that were opened while another one of their receiver still owned some of their scope. */
  overlaps = 0;
  handOvers = 0;
  /** Connections that were ever made. */
  connections = 0;
  readonly #world: SimulatedWorld;
  readonly #feeds: number;
  #over = false;

  constructor(world: SimulatedWorld, feeds: number) {
    this.#world = world;
    this.#feeds = feeds;
    this.#tend();
  }

  async join(name: string): Promise<Gossiper> {
    const { clock } = this.#world;
    let peer!: Gossiper;
    const node = await UpdateNode.start(
      this.#world,
      name,
      (node, network) => {
        const { members, inbox } = node;
        this.#watch(network);
        network.onConnection((other, isConnected) => {
          if (isConnected && name < other) this.connections++;
        });
        const hello = new Hello({ network, clock }, digests);
        const connector: Connector = new Connector(
          { network, clock, members, hello },
          {
            dialsAll: false,
            lacks: (origin, sequence) => origin !== node.origin && sequence > node.inbox.arrived.get(origin),
            onAdmitted: (other) => feeds.follow(other),
            onMentioned: (origin, sequence) => feeds.onMissing(origin, sequence),
            onRefused: (other) => node.onInvalid(other, 'was refused'),
            onOutOfReach: () => {},
            onBanned: (other) => node.onInvalid(other, 'is banned'),
          },
        );
        hello.start();
        connector.start();
        const fingerTable = new FingerTable({ clock, members }, { self: name, count: this.#feeds, planned: 1 });
        const feeds = new GossipFeeds(
          { network, clock, members, fingerTable, inbox, delays: { delayMs: 0 } },
          {
            layout: frameLayout,
            ackEvery: 8,
            onInvalid: node.onInvalid,
            onTooFarBehind: (origin) => this.tooFarBehind.push(origin),
            admits: (other) => connector.admits(other),
          },
        );
        node.onLacking = (origin, sequence) => connector.mention(origin, sequence);
        const exchange = { fingerTable, isInUse: (other: string) => feeds.uses(other) || node.source.feeds(other) };
        const { dialer } = connector;
        const neighbors = new Neighbors({ network, clock, members, dialer, exchange }, 1);
        peer = { node, feeds, connector, neighbors };
      },
      { byGossip: true },
    );
    this.peers.push(peer);
    const first = this.peers[0]!;
    if (first !== peer) await node.network.dial(first.node.network.addresses[0]!);
    return peer;
  }

  crash(peer: Gossiper): void {
    this.peers.splice(this.peers.indexOf(peer), 1);
    this.#world.hub.cut(peer.node.network.self);
    peer.connector.stop();
    void peer.feeds.stop();
  }

  /** Whether every peer has all that any has, and all of one total. */
  isOne(): boolean {
    const digests = new Set(this.peers.map(({ node }) => node.inbox.arrived.digest()));
    return digests.size === 1;
  }

  /** The most feeds, and the most connections, that a peer has at present. */
  load(): { feeds: number; connections: number } {
    const feeds = this.peers.map(({ node, feeds }) => [...node.network.connected].filter((p) => feeds.uses(p)).length);
    return {
      feeds: Math.max(...feeds),
      connections: Math.max(...this.peers.map(({ node }) => node.network.connected.size)),
    };
  }

  async stop(): Promise<void> {
    this.#over = true;
    for (const { connector } of this.peers) connector.stop();
    await Promise.all(this.peers.map(({ feeds }) => feeds.stop()));
  }

  /** Looks at every subscription as it is said, until its source has closed. */
  #watch(network: Network): void {
    const owners = new Set<Scope>();
    const open = network.open.bind(network);
    network.open = async (peer, protocol, options) => {
      const channel = await open(peer, protocol, options);
      if (protocol !== UPDATES_PROTOCOL) return channel;
      let scope: Scope | null = null;
      const send: Channel['send'] = (...pieces) => {
        const message = decodeReceiverMessage(Buffer.concat(pieces), MAX_SUBSCRIPTION_BYTES);
        if (message.kind === 'subscribe') {
          scope = message.scope;
          if ([...owners].some((owned) => scopesOverlap(owned, message.scope, network.self))) this.overlaps++;
          owners.add(scope);
          this.handOvers++;
        }
        return channel.send(...pieces);
      };
      async function* messages() {
        try {
          yield* channel.messages();
        } finally {
          if (scope !== null) owners.delete(scope);
        }
      }
      const { remote } = channel;
      return { remote, send, messages, close: () => channel.close(), abort: () => channel.abort() };
    };
  }

  #tend(): void {
    if (this.#over) return;
    for (const { node } of this.peers) {
      const { published, network } = node;
      for (const other of this.peers) {
        if (other.node !== node) other.node.members.onStatus(network.self, statusOf(network.self, { published }));
      }
    }
    for (const { node, neighbors } of this.peers) {
      node.absorb();
      node.members.detectFailures();
      neighbors.maintain([]);
    }
    this.#world.clock.after(1000, () => this.#tend());
  }
}
