import { BlockList } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { PeerId } from '@libp2p/interface';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import { hostAndPortOf, isTcp, withoutName } from './addresses.ts';

/** The parts of a libp2p node that are needed to list its addresses. */
export interface OwnAddressesComponents {
  readonly peerId: PeerId;
  readonly addressManager: {
    getAnnounceAddrs(): Multiaddr[];
    getListenAddrs(): Multiaddr[];
    confirmObservedAddr(address: Multiaddr, options: { type: 'transport' }): void;
  };
  readonly transportManager: { getAddrs(): Multiaddr[] };
}

/**
 * Address scopes, in the order they are advertised. `again` marks an additional address in an IPv6 network that is
 * already listed.
 */
const REACHES = ['everywhere', 'site', 'again', 'link', 'host'] as const;
type Reach = (typeof REACHES)[number];

const privateSubnets = subnets('10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10', 'fc00::/7');
const linkLocalSubnets = subnets('169.254.0.0/16', 'fe80::/10');
const loopbackSubnets = subnets('127.0.0.0/8', '::1/128');

/**
 * Lists the addresses at which this peer can be reached. libp2p omits public addresses and DNS names until other peers
 * have verified them (AutoNAT), but a swarm that is just starting has no such peers.
 */
export class OwnAddresses {
  readonly #components: OwnAddressesComponents;

  constructor(components: OwnAddressesComponents) {
    this.#components = components;
  }

  /** Returns the announce addresses if any are set, or else the listen addresses, most widely reachable first. */
  all(): string[] {
    const { peerId, addressManager, transportManager } = this.#components;
    const announced = addressManager.getAnnounceAddrs();
    const addresses = announced.length > 0 ? announced : byReach(transportManager.getAddrs());
    return [...new Set(addresses.map((address) => `${withoutName(address)}/p2p/${peerId}`))];
  }

  /** Returns the self-assigned addresses of a link without DHCP, which libp2p omits when it expands 0.0.0.0. */
  linkLocal(): string[] {
    const { peerId, addressManager } = this.#components;
    const isWildcard = (address: Multiaddr) => isTcp(address) && hostAndPortOf(address).host === '0.0.0.0';
    if (addressManager.getAnnounceAddrs().length > 0 || !addressManager.getListenAddrs().some(isWildcard)) return [];
    return Object.values(networkInterfaces())
      .flatMap((each) => each ?? [])
      .filter(({ family, address }) => family === 'IPv4' && linkLocalSubnets.check(address))
      .flatMap(({ address }) =>
        Array.from(new Set(this.ports()), (port) => `/ip4/${address}/tcp/${port}/p2p/${peerId}`),
      );
  }

  /** Returns the ports of the TCP listeners. */
  ports(): number[] {
    return this.#components.transportManager
      .getAddrs()
      .filter(isTcp)
      .map((address) => hostAndPortOf(address).port);
  }

  /** Marks the listen addresses as verified, so that libp2p shares them in gossipsub's peer exchange. */
  confirm(): void {
    const { addressManager, transportManager } = this.#components;
    for (const address of transportManager.getAddrs()) {
      addressManager.confirmObservedAddr(address, { type: 'transport' });
    }
  }
}

/** Returns whether an address is reachable from other hosts, that is, not a loopback address. */
export function isExternallyReachable(address: string): boolean {
  return reachOf(multiaddr(address), new Set()) !== 'host';
}

/** Sorts addresses so that the most widely reachable come first. */
export function byReach(addresses: readonly Multiaddr[]): Multiaddr[] {
  const networks = new Set<string>();
  const reaches = new Map<Multiaddr, number>();
  for (const address of addresses) reaches.set(address, REACHES.indexOf(reachOf(address, networks)));
  return [...addresses].sort((one, other) => reaches.get(one)! - reaches.get(other)!);
}

/** Classifies an address. `networks` accumulates the IPv6 networks seen so far. */
function reachOf(address: Multiaddr, networks: Set<string>): Reach {
  const [host, port] = address.getComponents();
  const { name, value = '' } = host!;
  if (name !== 'ip4' && name !== 'ip6') return value === 'localhost' ? 'host' : 'everywhere';
  const family = name === 'ip4' ? 'ipv4' : 'ipv6';
  if (loopbackSubnets.check(value, family)) return 'host';
  if (linkLocalSubnets.check(value, family)) return 'link';
  if (name === 'ip6') {
    // A host can have eight temporary addresses per IPv6 network, which would crowd out its other addresses.
    const network = `${Buffer.from(address.bytes.subarray(1, 9)).toString('hex')} ${port?.value}`;
    if (networks.has(network)) return 'again';
    networks.add(network);
  }
  return privateSubnets.check(value, family) ? 'site' : 'everywhere';
}

function subnets(...all: readonly string[]): BlockList {
  const list = new BlockList();
  for (const each of all) {
    const [network, prefix] = each.split('/') as [string, string];
    list.addSubnet(network, Number(prefix), network.includes(':') ? 'ipv6' : 'ipv4');
  }
  return list;
}
