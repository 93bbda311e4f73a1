import { BlockList } from 'node:net';
import type { PeerId } from '@libp2p/interface';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import { withoutName } from './addresses.ts';

/** What is needed of a libp2p node to tell where it listens. */
export interface OwnAddressesComponents {
  readonly peerId: PeerId;
  readonly addressManager: {
    getAnnounceAddrs(): Multiaddr[];
    confirmObservedAddr(address: Multiaddr, options: { type: 'transport' }): void;
  };
  readonly transportManager: { getAddrs(): Multiaddr[] };
}

/** From how far an address can be used, in the order in which others are told. */
const REACHES = ['everywhere', 'site', 'again', 'link', 'host'] as const;
type Reach = (typeof REACHES)[number];

const ofSite = subnets('10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10', 'fc00::/7');
const ofLink = subnets('169.254.0.0/16', 'fe80::/10');
const ofHost = subnets('127.0.0.0/8', '::1/128');

/**
 * Where others reach this peer. libp2p itself leaves public addresses and names out until other peers have tried them
 * (AutoNAT), of which a swarm that is about to meet has none.
 */
export class OwnAddresses {
  readonly #components: OwnAddressesComponents;

  constructor(components: OwnAddressesComponents) {
    this.#components = components;
  }

  /** Those to announce, or else all that the peer listens on, those first that most others can use. */
  all(): string[] {
    const { peerId, addressManager, transportManager } = this.#components;
    const announced = addressManager.getAnnounceAddrs();
    const addresses = announced.length > 0 ? announced : byReach(transportManager.getAddrs());
    return [...new Set(addresses.map((address) => `${withoutName(address)}/p2p/${peerId}`))];
  }

  /** Has libp2p tell them too, where its protocols pass addresses on: gossip sends peers to each other so. */
  confirm(): void {
    const { addressManager, transportManager } = this.#components;
    for (const address of transportManager.getAddrs()) {
      addressManager.confirmObservedAddr(address, { type: 'transport' });
    }
  }
}

/** Whether others than this very host reach an address. */
export function isOpen(address: string): boolean {
  return reachOf(multiaddr(address), new Set()) !== 'host';
}

/** Exported for its test. */
export function byReach(addresses: readonly Multiaddr[]): Multiaddr[] {
  const networks = new Set<string>();
  const reaches = new Map<Multiaddr, number>();
  for (const address of addresses) reaches.set(address, REACHES.indexOf(reachOf(address, networks)));
  return [...addresses].sort((one, other) => reaches.get(one)! - reaches.get(other)!);
}

/** @param networks IPv6 networks that an address was in before */
function reachOf(address: Multiaddr, networks: Set<string>): Reach {
  const [host, port] = address.getComponents();
  const { name, value = '' } = host!;
  if (name !== 'ip4' && name !== 'ip6') return value === 'localhost' ? 'host' : 'everywhere';
  const family = name === 'ip4' ? 'ipv4' : 'ipv6';
  if (ofHost.check(value, family)) return 'host';
  if (ofLink.check(value, family)) return 'link';
  if (name === 'ip6') {
    // A host has up to eight temporary addresses beside its own in each network: they would leave no room for others.
    const network = `${Buffer.from(address.bytes.subarray(1, 9)).toString('hex')} ${port?.value}`;
    if (networks.has(network)) return 'again';
    networks.add(network);
  }
  return ofSite.check(value, family) ? 'site' : 'everywhere';
}

function subnets(...all: readonly string[]): BlockList {
  const list = new BlockList();
  for (const each of all) {
    const [network, prefix] = each.split('/') as [string, string];
    list.addSubnet(network, Number(prefix), network.includes(':') ? 'ipv6' : 'ipv4');
  }
  return list;
}
