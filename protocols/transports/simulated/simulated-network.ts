import type { PeerName } from '../../../src/sum/origin.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import type { Random } from '../../../src/support/random.ts';
import {
  type Channel,
  type ChannelOptions,
  type Network,
  type Path,
  type Signer,
  streamClosed,
  type Traffic,
} from '../../network.ts';
import { TrafficMeter } from '../../traffic.ts';
import { addressOf, parseAddress } from './addresses.ts';
import { Connection, type ConnectionEnd } from './connection.ts';
import type { ConnectionEpochs } from './connection-epochs.ts';
import { type ConnectAttempt, type DialState, firstToAnswer } from './dial.ts';
import { type SharedGossipState, SimulatedGossip } from './gossip.ts';
import { AccessLink, Link } from './link.ts';
import type { Links } from './link-settings.ts';
import type { NetworkPartitions } from './network-partitions.ts';
import { SimulatedChannel } from './simulated-channel.ts';
import { SimulatedSigner } from './simulated-signer.ts';
import type { Trace } from './trace.ts';

/** Interval between connection attempts on a blocked path, like TCP's SYN retransmission. */
const CONNECT_RETRY_MS = 1_000;

/** State shared by all networks of one hub. */
export interface HubState extends SharedGossipState {
  readonly random: Random;
  links: Links;
  readonly networkPartitions: NetworkPartitions;
  readonly connectionEpochs: ConnectionEpochs;
  readonly trace: Trace | undefined;
  /** Links of closed connections whose close notification is still in flight. */
  readonly ending: Set<Link>;
  /** The networks that have started and have not stopped or crashed. */
  readonly running: Map<PeerName, SimulatedNetwork>;
}

interface Handler {
  readonly options: ChannelOptions;
  readonly serve: (channel: Channel) => void;
}

/** One peer's `Network` in a simulation. */
export class SimulatedNetwork implements Network, ConnectionEnd {
  readonly self: PeerName;
  readonly signer: Signer;
  readonly connected = new Set<PeerName>();
  readonly relays = new Set<PeerName>();
  readonly #isRelay: boolean;
  readonly #shared: HubState;
  readonly #uplink: AccessLink;
  /** Shared by all incoming traffic. */
  readonly downlink: AccessLink;
  readonly #connections = new Map<PeerName, Connection<SimulatedNetwork>>();
  readonly #handlers = new Map<string, Handler>();
  readonly #connectionListeners: ((peer: PeerName, connected: boolean) => void)[] = [];
  readonly meter = new TrafficMeter();
  readonly gossip: SimulatedGossip;
  /** Counts only the messages that are slow enough to report their progress. */
  bulkBytesMoved = 0;
  #bytesSent = 0;
  #bytesReceived = 0;

  constructor(self: PeerName, shared: HubState, isRelay = false) {
    this.#isRelay = isRelay;
    this.self = self;
    this.signer = new SimulatedSigner(self);
    this.#shared = shared;
    this.#uplink = new AccessLink(shared.clock, () => shared.links.bandwidthOf(self).bytesPerSecond);
    this.gossip = new SimulatedGossip(this, shared, () => this.#connections.values());
    this.downlink = new AccessLink(shared.clock, () => shared.links.bandwidthOf(self).downBytesPerSecond);
  }

  get addresses(): readonly string[] {
    return this.isRunning ? [addressOf(this.self)] : [];
  }

  pathTo(peer: PeerName): Path | null {
    return this.connected.has(peer) ? 'direct' : null;
  }

  hasExited(peer: PeerName): boolean {
    const { running, networkPartitions } = this.#shared;
    const isHidden = networkPartitions.separates(this.self, peer) || networkPartitions.blocks(peer, this.self);
    return !running.has(peer) && !isHidden;
  }

  traffic(): Traffic {
    const bytesSent = this.#bytesSent;
    const sentByKind = this.meter.sentByKind(bytesSent);
    return { bytesSent, bytesReceived: this.#bytesReceived, sentByKind, bulkBytesMoved: this.bulkBytesMoved };
  }

  get isRunning(): boolean {
    return this.#shared.running.get(this.self) === this;
  }

  count(direction: 'sent' | 'received', bytes: number): void {
    if (direction === 'sent') this.#bytesSent += bytes;
    else this.#bytesReceived += bytes;
  }

  async start(): Promise<void> {
    if (this.#shared.running.has(this.self)) {
      const address = addressOf(this.self);
      const hint = 'choose another name';
      throw new MurmurError({ code: 'ADDRESS_UNAVAILABLE', address, problem: 'the name is already in use', hint });
    }
    this.#shared.running.set(this.self, this);
    for (const other of this.#shared.running.values()) {
      if (other.#isRelay !== this.#isRelay) this.dial(addressOf(other.self)).catch(() => {});
    }
  }

  async stop(): Promise<void> {
    this.#leave((connection) => connection.closeChannels());
  }

  /** Simulates a crash. Messages in flight are lost, and other peers notice after one link latency. */
  cut(): void {
    this.#leave(({ link }) => link.cut());
  }

  /** Drops the connections that cross the current partition. */
  applyPartition(): void {
    const { networkPartitions } = this.#shared;
    for (const peer of [...this.#connections.keys()]) {
      if (networkPartitions.separates(this.self, peer)) this.disconnect(peer);
    }
  }

  /** Delivers the held messages on links that are no longer blocked. */
  release(): void {
    for (const { link } of [...this.#connections.values()]) link.release();
  }

  /** Drops the connections that are blocked in either direction, without notifying the remote peers. */
  dropBlockedConnections(): void {
    for (const connection of [...this.#connections.values()]) {
      if (!this.#shared.networkPartitions.blocksEitherWay(this.self, connection.remote.self)) continue;
      connection.link.cut();
      this.#disconnect(connection);
    }
  }

  async dial(addresses: string | readonly string[], signal?: AbortSignal): Promise<PeerName> {
    const peers = [...new Set([addresses].flat())].map(parseAddress);
    const connected = peers.find((peer) => this.#connections.has(peer));
    if (connected !== undefined) return connected;
    const others = peers.filter((peer) => peer !== this.self);
    const attempt: ConnectAttempt<SimulatedNetwork> = (peer, state, answer) =>
      this.#attemptConnect(peer, state, answer);
    const remote = await firstToAnswer(this.isRunning ? others : [], attempt, { clock: this.#shared.clock, signal });
    if (remote !== null) return remote.self;
    if (this.isRunning && others.length < peers.length && !signal?.aborted) return this.self;
    const address = [addresses].flat().join(', ');
    const hint = 'check that a peer with that name has started';
    throw new MurmurError({ code: 'JOIN_FAILED', address, problem: 'no peer answered', hint });
  }

  disconnect(peer: PeerName): void {
    const connection = this.#connections.get(peer);
    if (connection === undefined) return;
    connection.link.cut();
    this.#notifyClosed(connection);
    this.#disconnect(connection);
  }

  handle(protocol: string, options: ChannelOptions, serve: (channel: Channel) => void): void {
    this.#handlers.set(protocol, { options, serve });
  }

  open(peer: PeerName, protocol: string, options: ChannelOptions): Promise<Channel> {
    return new Promise((resolve, reject) => {
      const connection = this.#connections.get(peer);
      if (connection === undefined) return reject(streamClosed(peer, 'not connected'));
      const lost = (problem: string) => reject(streamClosed(peer, problem));
      const here = connection.channel({ protocol, isInitiator: true, options }, lost);
      this.#shared.trace?.(this.self, `opens ${protocol} to ${peer}`);
      connection.carry(0, () => {
        const { remote } = connection;
        const back = remote.#connections.get(this.self);
        if (back?.remote !== this) return;
        const handler = remote.#handlers.get(protocol);
        if (handler === undefined) return back.carry(0, () => here.lose(`does not support ${protocol}`));
        const there = back.channel({ protocol, isInitiator: false, options: handler.options });
        SimulatedChannel.pair(here, there);
        back.carry(0, () => resolve(here));
        handler.serve(there);
      });
    });
  }

  subscribe(topic: string, receive: (from: PeerName, data: Uint8Array) => void): void {
    this.gossip.subscribe(topic, receive);
  }

  publish(topic: string, data: Uint8Array): void {
    this.gossip.publish(topic, data);
  }

  onConnection(listener: (peer: PeerName, connected: boolean) => void): void {
    this.#connectionListeners.push(listener);
  }

  /**
   * Attempts to connect to a peer, retrying while the path is blocked. Calls `answer` with the peer, or with null if it
   * is unreachable. If the response is lost, `answer` is never called.
   */
  #attemptConnect(peer: PeerName, state: DialState, answer: (remote: SimulatedNetwork | null) => void): void {
    if (state.isOver || !this.isRunning) return;
    const { clock, networkPartitions, connectionEpochs, running } = this.#shared;
    const retry = () => {
      clock.after(CONNECT_RETRY_MS, () => this.#attemptConnect(peer, state, answer));
    };
    if (networkPartitions.blocksEitherWay(this.self, peer)) {
      retry();
      return;
    }
    const epoch = connectionEpochs.current(this.self, peer);
    const there = this.#link(peer);
    there.carry(0, () => {
      const remote = running.get(peer);
      if (networkPartitions.blocksEitherWay(this.self, peer)) return retry();
      const isOver = () => epoch < connectionEpochs.current(this.self, peer);
      if (remote === undefined || isOver() || networkPartitions.separates(this.self, peer)) {
        return there.carry(0, () => answer(null));
      }
      const back = remote.#link(this.self);
      // Send the response first, so that the connection exists here before the remote peer's first message arrives.
      back.carry(0, () => {
        const isWanted = this.isRunning && !state.isWon;
        if (!isWanted || networkPartitions.separates(this.self, peer)) return remote.#disconnectFrom(this, epoch);
        // With two concurrent dials, the later response can arrive after the connection has already closed.
        if (isOver()) return answer(null);
        this.#connect(remote, epoch, there);
        this.#scheduleDrop(peer, epoch);
        answer(remote);
      });
      remote.#connect(this, epoch, back);
    });
  }

  #link(peer: PeerName): Link {
    const { clock, random, networkPartitions, running } = this.#shared;
    return new Link({
      clock,
      random: random.fork(`${this.self}>${peer}`),
      uplink: this.#uplink,
      downlink: () => running.get(peer)?.downlink,
      path: () => this.#shared.links.pathOf(this.self, peer),
      isBlocked: () => networkPartitions.blocks(this.self, peer),
    });
  }

  #connect(remote: SimulatedNetwork, epoch: number, link: Link): void {
    const former = this.#connections.get(remote.self);
    if (former?.remote === remote && former.epoch >= epoch) return;
    if (former !== undefined) this.#disconnect(former);
    const { trace } = this.#shared;
    this.#connections.set(remote.self, new Connection(this, { remote, epoch, link, trace }));
    (remote.#isRelay ? this.relays : this.connected).add(remote.self);
    trace?.(this.self, `is connected to ${remote.self}`);
    this.#onConnectionChange(remote, true);
  }

  #onConnectionChange(remote: SimulatedNetwork, connected: boolean): void {
    if (!remote.#isRelay) for (const listener of this.#connectionListeners) listener(remote.self, connected);
  }

  /** Schedules a connection to drop after a random lifetime, if `connectionMs` is set. */
  #scheduleDrop(peer: PeerName, epoch: number): void {
    const { clock, links, random } = this.#shared;
    const meanMs = links.pathOf(this.self, peer).connectionMs;
    if (meanMs === undefined) return;
    const life = random.fork(`${this.self}>${peer} life ${epoch}`);
    clock.after(-meanMs * Math.log(1 - life.uniform()), () => {
      const lasts = this.#shared.links.pathOf(this.self, peer).connectionMs === undefined;
      if (!lasts && this.#connections.get(peer)?.epoch === epoch) this.disconnect(peer);
    });
  }

  /** Notifies the remote peer that a connection has closed. */
  #notifyClosed({ remote, epoch, link }: Connection<SimulatedNetwork>): void {
    const { ending } = this.#shared;
    ending.add(link);
    link.carryLast(() => {
      ending.delete(link);
      remote.#disconnectFrom(this, epoch);
    });
  }

  #disconnectFrom(remote: SimulatedNetwork, epoch: number): void {
    const connection = this.#connections.get(remote.self);
    if (connection?.remote === remote && connection.epoch <= epoch) this.#disconnect(connection);
  }

  #disconnect(connection: Connection<SimulatedNetwork>): void {
    const { remote, epoch } = connection;
    if (this.#connections.get(remote.self) !== connection) return;
    this.#connections.delete(remote.self);
    this.connected.delete(remote.self);
    this.relays.delete(remote.self);
    this.#shared.connectionEpochs.end(this.self, remote.self, epoch);
    this.#shared.trace?.(this.self, `is no longer connected to ${remote.self}`);
    connection.loseChannels();
    this.#onConnectionChange(remote, false);
  }

  #leave(closeConnection: (connection: Connection<SimulatedNetwork>) => void): void {
    if (!this.isRunning) return;
    this.#shared.running.delete(this.self);
    for (const connection of [...this.#connections.values()]) {
      closeConnection(connection);
      this.#notifyClosed(connection);
      this.#disconnect(connection);
    }
  }
}
