import { noise } from '@chainsafe/libp2p-noise';
import type { CircuitRelayService } from '@libp2p/circuit-relay-v2';
import { type GossipSub, type GossipSubComponents, gossipsub } from '@libp2p/gossipsub';
import { type Identify, identify } from '@libp2p/identify';
import type { ConnectionGater, PeerId, PrivateKey } from '@libp2p/interface';
import { yamux } from '@libp2p/yamux';
import type { Libp2pOptions } from 'libp2p';
import type { PeerName } from '../../../src/sum/origin.ts';
import type { Warn } from '../../../src/support/warnings.ts';
import { limitConnects } from './connect-limit.ts';
import * as limits from './constants.ts';
import { countedTcp, type SocketCounter } from './counted-tcp.ts';
import { AddressDialer } from './dialer.ts';
import { limitFailedHandshakes } from './failed-handshakes.ts';
import { GossipLinks } from './gossip-links.ts';
import { gossipOptions } from './gossip-options.ts';
import { keyProtector } from './key-protector.ts';
import { OwnAddresses } from './own-addresses.ts';
import { withRareWindowUpdates } from './rare-window-updates.ts';
import { DEDICATED_RELAY_AGENT } from './relay/constants.ts';
import type { Relaying } from './relay/relaying.ts';
import { withSafeWindowUpdates } from './safe-window-updates.ts';
import { WebSocketTransport } from './websocket/transport.ts';

export type Services = {
  addresses: OwnAddresses;
  dialer: AddressDialer;
  identify: Identify;
  links: GossipLinks;
  gossip: GossipSub;
  relay: CircuitRelayService;
};

export interface Libp2pNetworkInit {
  /** Listen addresses, such as `/ip4/0.0.0.0/tcp/0` for any free port. Empty for a peer that only dials out. */
  readonly listen: readonly string[];
  /** Addresses to advertise instead of the listen addresses, for a peer behind a proxy or NAT. */
  readonly announce?: readonly string[];
  /** The peer's identity key. Defaults to a new Ed25519 key. */
  readonly privateKey?: PrivateKey;
  /** A 32-byte pre-shared key that every peer must have to connect. */
  readonly sharedKey: Uint8Array;
  /** Allowlist of peer names. By default, any peer with the key may connect. */
  readonly allowed?: ReadonlySet<PeerName> | null;
  /** Called whenever the allowlist turns a peer away. */
  readonly onDenied?: (peer: PeerName) => void;
  /** Addresses of relays, through which this peer finds and is found by others. */
  readonly relays?: readonly string[];
  /** The name of the run whose peers this node finds on the local network, for `dial(LAN)`. */
  readonly lan?: string | null;
  /** Makes this node a dedicated relay, which forwards at most this many bytes per second. */
  readonly dedicatedRelay?: { readonly bytesPerSecond: number };
  /** The limit on the average rate of all uploads, in bytes per second. By default, there is none. */
  readonly budget?: number | null;
  /** Called when a relay is lost or regained, and if WebRTC is unavailable. */
  readonly onWarning?: Warn;
}

const multiplexer = yamux({
  maxEarlyStreams: limits.MAX_EARLY_STREAMS,
  maxInboundStreams: limits.MAX_INBOUND_STREAMS,
  streamOptions: { maxStreamWindowSize: limits.MAX_WINDOW_BYTES },
});

/** Returns the options of a node with TCP, WebSocket, Noise and yamux. */
export function nodeOptions(
  init: Libp2pNetworkInit & { readonly privateKey: PrivateKey },
  counter: SocketCounter,
  relaying: Relaying,
): Libp2pOptions<Services> {
  return {
    start: false,
    privateKey: init.privateKey,
    addresses: { listen: [...init.listen], announce: [...(init.announce ?? [])] },
    transports: [
      (components) => limitConnects(limitFailedHandshakes(countedTcp(counter)(components)), limits.CONNECT_TIMEOUT_MS),
      ({ logger }) =>
        limitConnects(limitFailedHandshakes(new WebSocketTransport(logger, counter)), limits.WEBSOCKET_TIMEOUT_MS),
      relaying.transport,
    ],
    ...(init.dedicatedRelay && { nodeInfo: { userAgent: DEDICATED_RELAY_AGENT } }),
    connectionProtector: () => keyProtector(init.sharedKey),
    ...(init.allowed && { connectionGater: gaterOf(init.allowed, init.onDenied) }),
    connectionEncrypters: [noise()],
    streamMuxers: [() => withRareWindowUpdates(withSafeWindowUpdates(multiplexer()))],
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
      dialer: (components) => new AddressDialer(components),
      // Gossip never discovers a peer whose identify exchange times out, even if the connection stays open.
      identify: identify({ timeout: limits.OPEN_TIMEOUT_MS }),
      links: (components) => new GossipLinks(components),
      gossip: (components) => gossipsub(gossipOptions)(throughLinks(components)),
      relay: relaying.service,
    },
  };
}

/** Enforces the allowlist right after the encryption handshake, which reveals the peer's name and nothing else. */
function gaterOf(allowed: ReadonlySet<PeerName>, onDenied?: (peer: PeerName) => void): ConnectionGater {
  const denies = (peer: PeerId) => {
    const isDenied = !allowed.has(peer.toString());
    if (isDenied) onDenied?.(peer.toString());
    return isDenied;
  };
  return { denyInboundEncryptedConnection: denies, denyOutboundEncryptedConnection: denies };
}

/** Returns the node components for the gossipsub router, with its streams managed by `GossipLinks`. */
function throughLinks(components: GossipSubComponents & { links: GossipLinks }): GossipSubComponents {
  const { privateKey, peerId, peerStore, connectionManager, logger, links, registrar } = components;
  return { privateKey, peerId, peerStore, connectionManager, logger, registrar: links.wrapRegistrar(registrar) };
}
