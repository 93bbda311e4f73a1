import { generateKeyPair } from '@libp2p/crypto/keys';
import type { Connection, Libp2p, Stream } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import type { PeerName } from '../../../src/sum/origin.ts';
import { configError, MurmurError } from '../../../src/support/errors.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import {
  assertGossipBound,
  type Channel,
  type ChannelOptions,
  type Network,
  type Path,
  type Signer,
  streamClosed,
  type Traffic,
} from '../../network.ts';
import { STATUS_MAX_ADDRESSES } from '../../status/constants.ts';
import { TrafficMeter } from '../../traffic.ts';
import { parseAddress, parseDialAddress, parseListenAddress } from './addresses.ts';
import { pace, trafficClassOf } from './budget/paced-stream.ts';
import { UploadShaper } from './budget/upload-shaper.ts';
import { ConnectedPeers } from './connected-peers.ts';
import * as limits from './constants.ts';
import { SocketCounter } from './counted-tcp.ts';
import { causeOf } from './dialer.ts';
import { Gossip } from './gossip.ts';
import { LAN } from './host-port.ts';
import { type KeyComparison, KeyProbe } from './key-probe.ts';
import { KeySigner } from './key-signer.ts';
import { LanDiscovery, serviceTagOf } from './lan-discovery.ts';
import { type Libp2pNetworkInit, nodeOptions, type Services } from './node-options.ts';
import { PathMonitor } from './path-monitor.ts';
import { byPreference, pathOf } from './paths.ts';
import { MAX_NAMED_RELAYS, RELAY_BYTES_PER_SECOND } from './relay/constants.ts';
import { Relaying } from './relay/relaying.ts';
import { StreamChannel } from './stream-channel.ts';
import { StreamMeter } from './stream-meter.ts';

export interface ProbingNetwork extends Network {
  /** Compares this peer's pre-shared key with that of the listener at `address`, without joining it. */
  compareKeys(address: string, signal: AbortSignal): Promise<KeyComparison>;
}

/** Creates a network that uses TCP or WebSocket, Noise encryption and yamux. Throws CONFIG_INVALID for a malformed address. */
export async function createLibp2pNetwork(init: Libp2pNetworkInit): Promise<ProbingNetwork> {
  const counter = new SocketCounter();
  for (const address of init.listen) parseListenAddress(address);
  for (const address of init.announce ?? []) parseAddress(address, '--announce');
  const meter = new TrafficMeter();
  const privateKey = init.privateKey ?? (await generateKeyPair('Ed25519'));
  const { budget = null } = init;
  const bytesSent = () => counter.traffic().bytesSent;
  const shaper = budget === null ? null : new UploadShaper(systemClock, { budget, bytesSent });
  const relaying = relayingOf(init, counter, shaper);
  const options = nodeOptions({ ...init, privateKey }, counter, relaying);
  const node = await createLibp2p({ ...options, metrics: () => new StreamMeter(meter) });
  await relaying.attach(node);
  return new Libp2pNetwork({ node, counter, meter, shaper, relaying, signer: new KeySigner(privateKey) }, init);
}

/** Throws CONFIG_INVALID. */
function relayingOf(init: Libp2pNetworkInit, counter: SocketCounter, shaper: UploadShaper | null): Relaying {
  const { listen, dedicatedRelay, onWarning = () => {} } = init;
  const relays = [...new Set(init.relays)].map((address) => parseAddress(address, '--relay'));
  if (relays.length > MAX_NAMED_RELAYS)
    throw configError('--relay', `got ${relays.length} relays`, `name at most ${MAX_NAMED_RELAYS}`);
  const bytesPerSecond = dedicatedRelay?.bytesPerSecond ?? RELAY_BYTES_PER_SECOND;
  return new Relaying({ listen, relays, bytesPerSecond, counter, shaper, onWarning });
}

interface NetworkComponents {
  readonly node: Libp2p<Services>;
  readonly counter: SocketCounter;
  readonly meter: TrafficMeter;
  /** Null for a node without a budget. */
  readonly shaper: UploadShaper | null;
  readonly relaying: Relaying;
  readonly signer: Signer;
}

class Libp2pNetwork implements ProbingNetwork {
  readonly self: PeerName;
  readonly signer: Signer;
  readonly relays: ReadonlySet<PeerName>;
  readonly #components: NetworkComponents;
  readonly #node: Libp2p<Services>;
  readonly #listen: readonly string[];
  readonly #gossip: Gossip;
  readonly #keyProbe: KeyProbe;
  readonly #lan: LanDiscovery | null;
  readonly #monitor: PathMonitor;
  readonly #peers: ConnectedPeers;
  readonly #resumable = new WeakSet<Stream>();
  readonly #handlersReady: Promise<void>[] = [];
  #stopped: Promise<void> | null = null;

  constructor(components: NetworkComponents, { listen, sharedKey, allowed, lan = null }: Libp2pNetworkInit) {
    const { node, signer } = components;
    this.#components = components;
    this.self = node.peerId.toString();
    this.signer = signer;
    this.#node = node;
    this.#listen = listen;
    this.#monitor = new PathMonitor(node);
    this.#keyProbe = new KeyProbe(node.logger, sharedKey);
    // Create this before adding the listeners below, so that anything they publish also reaches the new neighbor.
    this.#gossip = new Gossip(node);
    this.#peers = new ConnectedPeers(node, this.#monitor);
    // A relay would forward updates to any holder of the key, whatever the allowlist says.
    this.relays = allowed ? new Set() : this.#peers.relays;
    this.#lan = lan === null ? null : this.#discoverOnLan(serviceTagOf(sharedKey, lan));
    node.addEventListener('connection:open', ({ detail }) => this.#leaveRelay(detail));
  }

  get connected(): ReadonlySet<PeerName> {
    return this.#peers.names;
  }

  get addresses(): readonly string[] {
    const circuits = this.#components.relaying.relays.map((relay) => `${relay}/p2p-circuit/p2p/${this.self}`);
    const own = this.#node.services.addresses.all();
    return circuits.length === 0 ? own : [...own.slice(0, STATUS_MAX_ADDRESSES - circuits.length), ...circuits];
  }

  pathTo(peer: PeerName): Path | null {
    const [best] = this.connected.has(peer) ? this.#connectionsTo(peer) : [];
    return best === undefined ? null : pathOf(best);
  }

  hasExited(peer: PeerName): boolean {
    return this.#peers.hasExited(peer);
  }

  traffic(): Traffic {
    const { counter, meter, shaper } = this.#components;
    const traffic = counter.traffic();
    const sentByKind = meter.sentByKind(traffic.bytesSent);
    const { transfers = 0, circuits = 0 } = shaper?.pacedBytes ?? {};
    const bulkBytesMoved = sentByKind.updates + meter.updateBytesReceived + transfers + circuits;
    return { ...traffic, sentByKind, bulkBytesMoved, pacedRelayBytes: circuits };
  }

  async start(): Promise<void> {
    await Promise.all([...this.#handlersReady, this.#monitor.start()]);
    try {
      await this.#node.start();
    } catch (error) {
      this.#monitor.stop();
      const hint = 'choose another --listen address or --port, or port 0 for any free port';
      const problem = causeOf(error);
      throw new MurmurError({ code: 'ADDRESS_UNAVAILABLE', address: this.#listen.join(', '), problem, hint });
    }
    this.#node.services.addresses.confirm();
    this.#gossip.start();
    this.#components.relaying.connect();
    await this.#lan?.start();
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#shutDown();
    return this.#stopped;
  }

  async dial(addresses: string | readonly string[], signal?: AbortSignal): Promise<PeerName> {
    const given = new Set([addresses].flat());
    // Discovery dials by itself, so the other addresses go first.
    if (this.#lan !== null && given.delete(LAN) && given.size === 0) return this.#lan.anyPeer(signal);
    const targets = [...given].map((address) => parseDialAddress(address, '--join'));
    try {
      return await this.#node.services.dialer.dial(targets, signal);
    } catch (error) {
      const problem = targets.length === 0 ? 'no address was given' : causeOf(error);
      const hint = 'check that a peer is listening there, that no firewall blocks it, and that both have the same key';
      throw new MurmurError({ code: 'JOIN_FAILED', address: targets.join(', '), problem, hint });
    }
  }

  compareKeys(address: string, signal: AbortSignal): Promise<KeyComparison> {
    return this.#keyProbe.compare(parseDialAddress(address, '--join'), signal);
  }

  disconnect(peer: PeerName): void {
    const reason = new Error('the connection was closed by this peer');
    for (const connection of this.#node.getConnections(peerIdFromString(peer))) connection.abort(reason);
  }

  handle(protocol: string, options: ChannelOptions, serve: (channel: Channel) => void): void {
    const ready = this.#node.handle(
      protocol,
      (stream, connection) => serve(this.#accept(connection.remotePeer.toString(), stream, options)),
      { maxInboundStreams: limits.MAX_STREAMS, maxOutboundStreams: limits.MAX_STREAMS },
    );
    this.#handlersReady.push(ready);
  }

  async open(peer: PeerName, protocol: string, options: ChannelOptions): Promise<Channel> {
    let problem = 'not connected';
    for (const connection of this.#connectionsTo(peer)) {
      try {
        const stream = await connection.newStream(protocol, { maxOutboundStreams: limits.MAX_STREAMS });
        if (options.isResumable) this.#resumable.add(stream);
        if (this.pathTo(peer) !== pathOf(connection)) this.#leaveRelay(connection);
        return new StreamChannel(peer, stream, options);
      } catch (error) {
        problem = `could not open a ${protocol} stream: ${causeOf(error)}`;
        // If the connection is still open, the failure is not its fault, and another connection would fail too.
        if (connection.status === 'open') break;
      }
    }
    throw streamClosed(peer, problem);
  }

  subscribe(topic: string, receive: (from: PeerName, data: Uint8Array) => void): void {
    this.#gossip.subscribe(topic, receive);
  }

  publish(topic: string, data: Uint8Array): void {
    assertGossipBound(data);
    this.#gossip.publish(topic, data);
  }

  onConnection(listener: (peer: PeerName, connected: boolean) => void): void {
    this.#peers.onChange(listener);
  }

  /** Closes connections before stopping the node, because a stopped node emits no disconnect events. */
  async #shutDown(): Promise<void> {
    this.#monitor.stop();
    this.#components.relaying.stop();
    this.#node.services.dialer.stop();
    await this.#lan?.stop();
    const connections = this.#node.getConnections();
    await Promise.all(connections.map((connection) => connection.close().catch((error) => connection.abort(error))));
    await this.#node.stop();
  }

  #discoverOnLan(serviceTag: string): LanDiscovery {
    const { peerId, logger, services } = this.#node;
    const addresses = () =>
      [...services.addresses.all(), ...services.addresses.linkLocal()].map((address) => multiaddr(address));
    const dial = (targets: readonly Multiaddr[]) => services.dialer.dial(targets);
    const components = { clock: systemClock, peerId, logger, addresses, connected: this.connected, dial };
    return new LanDiscovery(components, serviceTag);
  }

  /** Only accepted channels are paced, because bulk data always answers a request. */
  #accept(peer: PeerName, stream: Stream, options: ChannelOptions): Channel {
    const trafficClass = trafficClassOf(stream.protocol);
    const { shaper } = this.#components;
    if (shaper !== null && trafficClass !== null) pace(stream, shaper, trafficClass);
    return new StreamChannel(peer, stream, options);
  }

  #connectionsTo(peer: PeerName): Connection[] {
    const isConnected = this.connected.has(peer) || this.relays.has(peer);
    return isConnected ? byPreference(this.#node.getConnections(peerIdFromString(peer))) : [];
  }

  /** If a peer is connected directly, resets its resumable channels through relays, so that they reopen directly. */
  #leaveRelay({ remotePeer }: Connection): void {
    const connections = this.#node.getConnections(remotePeer);
    const relayed = connections.filter((connection) => pathOf(connection) === 'relayed');
    if (relayed.length === connections.length) return;
    for (const stream of relayed.flatMap(({ streams }) => streams)) {
      if (this.#resumable.has(stream)) stream.abort(new Error('a direct connection is available'));
    }
  }
}
