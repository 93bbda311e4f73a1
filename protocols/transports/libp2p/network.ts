import { noise } from '@chainsafe/libp2p-noise';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { type GossipSub, type GossipSubComponents, gossipsub } from '@libp2p/gossipsub';
import { type Identify, identify } from '@libp2p/identify';
import type { ConnectionGater, Libp2p, PeerId, PrivateKey } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { preSharedKey } from '@libp2p/pnet';
import { yamux } from '@libp2p/yamux';
import { createLibp2p, type Libp2pOptions } from 'libp2p';
import type { PeerName } from '../../../src/sum/origin.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import {
  assertGossipBound,
  type Channel,
  type ChannelOptions,
  type Network,
  type Signer,
  streamClosed,
  type Traffic,
} from '../../network.ts';
import { TrafficMeter } from '../../traffic.ts';
import { parseAddress } from './addresses.ts';
import { limitConnects } from './connect-limit.ts';
import * as limits from './constants.ts';
import { countedTcp, SocketCounter } from './counted-tcp.ts';
import { Dialer } from './dialer.ts';
import { limitFailedHandshakes } from './failed-handshakes.ts';
import { Gossip } from './gossip.ts';
import { GossipLinks } from './gossip-links.ts';
import { gossipOptions } from './gossip-options.ts';
import { type KeyComparison, KeyProbe } from './key-probe.ts';
import { KeySigner } from './key-signer.ts';
import { OwnAddresses } from './own-addresses.ts';
import { withRareWindowUpdates } from './rare-window-updates.ts';
import { formatSharedKey } from './shared-key.ts';
import { StreamChannel } from './stream-channel.ts';
import { StreamMeter } from './stream-meter.ts';

type Services = {
  addresses: OwnAddresses;
  dialer: Dialer;
  identify: Identify;
  links: GossipLinks;
  gossip: GossipSub;
};

export interface Libp2pNetworkInit {
  /** Listen addresses, such as `/ip4/0.0.0.0/tcp/0` for any free port. Empty for a peer that only dials out. */
  readonly listen: readonly string[];
  /** Addresses to advertise instead of the listen addresses, for a peer behind a proxy or NAT. */
  readonly announce?: readonly string[];
  /** The peer's identity key. Defaults to a new Ed25519 key. */
  readonly privateKey?: PrivateKey;
  /** A 32-byte pre-shared key that every peer must have to connect. By default, no key is required. */
  readonly sharedKey?: Uint8Array | null;
  /** Allowlist of peer names. By default, any peer may connect. */
  readonly allowed?: ReadonlySet<PeerName> | null;
}

export interface ProbingNetwork extends Network {
  /** Compares this peer's pre-shared key with that of the listener at `address`, without joining it. */
  compareKeys(address: string, signal: AbortSignal): Promise<KeyComparison>;
}

/** Creates a network that uses TCP, Noise encryption and yamux. Throws CONFIG_INVALID for a malformed address. */
export async function createLibp2pNetwork(init: Libp2pNetworkInit): Promise<ProbingNetwork> {
  const counter = new SocketCounter();
  for (const address of init.listen) parseAddress(address, '--listen');
  for (const address of init.announce ?? []) parseAddress(address, '--announce');
  const meter = new TrafficMeter();
  const privateKey = init.privateKey ?? (await generateKeyPair('Ed25519'));
  const options = libp2pOptions({ ...init, privateKey }, counter);
  const node = await createLibp2p({ ...options, metrics: () => new StreamMeter(meter) });
  return new Libp2pNetwork(node, { counter, meter, signer: new KeySigner(privateKey) }, init);
}

class Libp2pNetwork implements ProbingNetwork {
  readonly self: PeerName;
  readonly signer: Signer;
  readonly connected = new Set<PeerName>();
  readonly #node: Libp2p<Services>;
  readonly #counter: SocketCounter;
  readonly #meter: TrafficMeter;
  readonly #listen: readonly string[];
  readonly #gossip: Gossip;
  readonly #keyProbe: KeyProbe;
  readonly #connectionListeners: ((peer: PeerName, connected: boolean) => void)[] = [];
  readonly #handlersReady: Promise<void>[] = [];
  #stopped: Promise<void> | null = null;

  constructor(
    node: Libp2p<Services>,
    { counter, meter, signer }: { counter: SocketCounter; meter: TrafficMeter; signer: Signer },
    { listen, sharedKey = null }: Libp2pNetworkInit,
  ) {
    this.self = node.peerId.toString();
    this.signer = signer;
    this.#node = node;
    this.#counter = counter;
    this.#meter = meter;
    this.#listen = listen;
    this.#keyProbe = new KeyProbe(node.logger, sharedKey);
    // Create this before adding the listeners below, so that anything they publish also reaches the new neighbor.
    this.#gossip = new Gossip(node);
    node.addEventListener('peer:connect', ({ detail }) => this.#connectionChanged(detail.toString(), true));
    node.addEventListener('peer:disconnect', ({ detail }) => this.#connectionChanged(detail.toString(), false));
  }

  get addresses(): readonly string[] {
    return this.#node.services.addresses.all();
  }

  traffic(): Traffic {
    const traffic = this.#counter.traffic();
    return { ...traffic, sentByKind: this.#meter.sentByKind(traffic.bytesSent) };
  }

  async start(): Promise<void> {
    await Promise.all(this.#handlersReady);
    try {
      await this.#node.start();
    } catch (error) {
      const hint = 'choose another --listen address, or port 0 for any free port';
      const problem = causeOf(error);
      throw new MurmurError({ code: 'ADDRESS_UNAVAILABLE', address: this.#listen.join(', '), problem, hint });
    }
    this.#node.services.addresses.confirm();
    this.#gossip.start();
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#shutDown();
    return this.#stopped;
  }

  async dial(addresses: string | readonly string[], signal?: AbortSignal): Promise<PeerName> {
    const targets = [...new Set([addresses].flat())].map((address) => parseAddress(address, '--join'));
    try {
      return await this.#node.services.dialer.dial(targets, signal);
    } catch (error) {
      const { errors } = error as AggregateError;
      const problem = errors.length === 0 ? 'no address was given' : [...new Set(errors.map(causeOf))].join(', ');
      const hint =
        'check that a peer is listening there, that no firewall blocks it, and that both use the same --key (or none)';
      throw new MurmurError({ code: 'JOIN_FAILED', address: targets.join(', '), problem, hint });
    }
  }

  compareKeys(address: string, signal: AbortSignal): Promise<KeyComparison> {
    return this.#keyProbe.compare(parseAddress(address, '--join'), signal);
  }

  disconnect(peer: PeerName): void {
    const reason = new Error('the connection was closed by this peer');
    for (const connection of this.#node.getConnections(peerIdFromString(peer))) connection.abort(reason);
  }

  handle(protocol: string, options: ChannelOptions, serve: (channel: Channel) => void): void {
    const ready = this.#node.handle(
      protocol,
      (stream, connection) => serve(new StreamChannel(connection.remotePeer.toString(), stream, options)),
      { maxInboundStreams: limits.MAX_STREAMS, maxOutboundStreams: limits.MAX_STREAMS },
    );
    this.#handlersReady.push(ready);
  }

  async open(peer: PeerName, protocol: string, options: ChannelOptions): Promise<Channel> {
    if (!this.connected.has(peer)) throw streamClosed(peer, 'not connected');
    // Try the newest connection first. After a remote host loses power, its old connection can still look open.
    const connections = this.#node.getConnections(peerIdFromString(peer)).filter(({ status }) => status === 'open');
    let problem = 'not connected';
    for (const connection of connections.reverse()) {
      try {
        const stream = await connection.newStream(protocol, { maxOutboundStreams: limits.MAX_STREAMS });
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
    this.#connectionListeners.push(listener);
  }

  /** Closes connections before stopping the node, because a stopped node emits no disconnect events. */
  async #shutDown(): Promise<void> {
    this.#node.services.dialer.stop();
    const connections = this.#node.getConnections();
    await Promise.all(connections.map((connection) => connection.close().catch((error) => connection.abort(error))));
    await this.#node.stop();
  }

  #connectionChanged(peer: PeerName, connected: boolean): void {
    if (connected) this.connected.add(peer);
    else this.connected.delete(peer);
    for (const listener of this.#connectionListeners) listener(peer, connected);
  }
}

const multiplexer = yamux({
  maxEarlyStreams: limits.MAX_EARLY_STREAMS,
  maxInboundStreams: limits.MAX_INBOUND_STREAMS,
  streamOptions: { maxStreamWindowSize: limits.MAX_WINDOW_BYTES },
});

function libp2pOptions(
  init: Libp2pNetworkInit & { readonly privateKey: PrivateKey },
  counter: SocketCounter,
): Libp2pOptions<Services> {
  return {
    start: false,
    privateKey: init.privateKey,
    addresses: { listen: [...init.listen], announce: [...(init.announce ?? [])] },
    transports: [(components) => limitConnects(limitFailedHandshakes(countedTcp(counter)(components)))],
    ...(init.sharedKey && { connectionProtector: preSharedKey({ psk: Buffer.from(formatSharedKey(init.sharedKey)) }) }),
    ...(init.allowed && { connectionGater: gaterOf(init.allowed) }),
    connectionEncrypters: [noise()],
    streamMuxers: [() => withRareWindowUpdates(multiplexer())],
    connectionManager: {
      maxConnections: limits.MAX_CONNECTIONS,
      inboundConnectionThreshold: limits.MAX_CONNECTIONS_PER_HOST_SECOND,
      dialTimeout: limits.DIAL_TIMEOUT_MS,
      addressDialTimeout: limits.DIAL_TIMEOUT_MS,
      inboundUpgradeTimeout: limits.DIAL_TIMEOUT_MS,
      maxIncomingPendingConnections: limits.MAX_CONNECTIONS_PER_HOST_SECOND,
      outboundStreamProtocolNegotiationTimeout: limits.OPEN_TIMEOUT_MS,
      inboundStreamProtocolNegotiationTimeout: limits.OPEN_TIMEOUT_MS,
    },
    connectionMonitor: {
      pingInterval: limits.PROBE_INTERVAL_MS,
      pingTimeout: { minTimeout: limits.PROBE_TIMEOUT_MS, maxTimeout: limits.PROBE_TIMEOUT_MS },
    },
    services: {
      addresses: (components) => new OwnAddresses(components),
      dialer: (components) => new Dialer(components),
      // Gossip never discovers a peer whose identify exchange times out, even if the connection stays open.
      identify: identify({ timeout: limits.OPEN_TIMEOUT_MS }),
      links: (components) => new GossipLinks(components),
      gossip: (components) => gossipsub(gossipOptions)(throughLinks(components)),
    },
  };
}

/** Enforces the allowlist right after the encryption handshake, which reveals the peer's name and nothing else. */
function gaterOf(allowed: ReadonlySet<PeerName>): ConnectionGater {
  const denies = (peer: PeerId) => !allowed.has(peer.toString());
  return { denyInboundEncryptedConnection: denies, denyOutboundEncryptedConnection: denies };
}

/** Returns the node components for the gossipsub router, with its streams managed by `GossipLinks`. */
function throughLinks(components: GossipSubComponents & { links: GossipLinks }): GossipSubComponents {
  const { privateKey, peerId, peerStore, connectionManager, logger, links, registrar } = components;
  return { privateKey, peerId, peerStore, connectionManager, logger, registrar: links.wrapRegistrar(registrar) };
}

/** Extracts a one-line cause from an error. libp2p wraps the cause in its own advice and a stack trace. */
function causeOf(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error);
  return /Error: (.+)/.exec(text)?.[1] ?? text.split('\n')[0]!;
}
