import { createHmac } from 'node:crypto';
import { networkInterfaces } from 'node:os';
import type { ComponentLogger, PeerId, PeerInfo, Startable } from '@libp2p/interface';
import { type MulticastDNSComponents, mdns } from '@libp2p/mdns';
import type { Multiaddr } from '@multiformats/multiaddr';
import multicastDns, { type MulticastDNS } from 'multicast-dns';
import type { PeerName } from '../../../src/sum/origin.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import { type Clock, sleep } from '../../../src/system/clock.ts';
import { STATUS_MAX_ADDRESSES } from '../../status/constants.ts';
import { isTcp } from './addresses.ts';
import { causeOf } from './dialer.ts';
import { LAN } from './host-port.ts';
import { isExternallyReachable } from './own-addresses.ts';

/** A host of containers may have hundreds of interfaces. */
const MAX_INTERFACES = 32;

/** The library's types omit the method that its queries and responses go through. */
type MdnsSocket = MulticastDNS & { send(packet: object): void };

/** Sends mDNS packets on every interface. One socket would follow only the default route. */
class MulticastSenders {
  readonly #byAddress = new Map<string, MdnsSocket>();

  /** Returns a sender for each interface that exists now, and closes the others. */
  current(): MdnsSocket[] {
    const addresses = Object.values(networkInterfaces())
      .flatMap((each) => each?.find(({ family }) => family === 'IPv4')?.address ?? [])
      .slice(0, MAX_INTERFACES);
    this.close(addresses);
    for (const address of addresses.filter((each) => !this.#byAddress.has(each))) {
      const sender = multicastDns({ interface: address, bind: '0.0.0.0' }) as MdnsSocket;
      // Discovery names the likely causes if no interface brings an answer.
      sender.on('error', () => {});
      this.#byAddress.set(address, sender);
    }
    return [...this.#byAddress.values()];
  }

  close(except: readonly string[] = []): void {
    for (const [address, sender] of this.#byAddress) {
      if (except.includes(address)) continue;
      sender.destroy();
      this.#byAddress.delete(address);
    }
  }
}

/** Every peer answers every query, so a new peer finds the others at once. The repetition only makes up for losses. */
const QUERY_INTERVAL_MS = 4_000;
/** The peer with the lower name dials first. The other dials after this delay, in case only that direction works. */
const SECOND_DIAL_MS = 1_000;
const POLL_MS = 50;
/** Anyone on the network can repeat a service name that it has overheard, with invented peers. */
const MAX_DIALS = 16;
const MAX_REMEMBERED = 1_024;

export interface LanComponents {
  readonly clock: Clock;
  readonly peerId: PeerId;
  readonly logger: ComponentLogger;
  /** Returns the addresses to announce. */
  readonly addresses: () => Multiaddr[];
  readonly connected: ReadonlySet<PeerName>;
  readonly dial: (addresses: readonly Multiaddr[]) => Promise<unknown>;
}

/** Returns a service name that only holders of the key can derive, and that reveals neither the key nor the run. */
export function serviceTagOf(key: Uint8Array, run: string): string {
  const digest = createHmac('sha256', key).update(`murmuration/lan/${run}`).digest('hex');
  // RFC 6335 allows 15 characters, of which one must be a letter.
  return `_m${digest.slice(0, 14)}._udp.local`;
}

/** Announces this peer by multicast DNS, and dials the peers that announce the same service. */
export class LanDiscovery {
  readonly #components: LanComponents;
  readonly #mdns: Startable & { readonly mdns?: MdnsSocket };
  readonly #senders = new MulticastSenders();
  readonly #serviceTag: string;
  readonly #stopping = new AbortController();
  readonly #dialing = new Set<PeerName>();
  /** The announcements of peers that have been connected. The swarm's topology decides whether they stay so. */
  readonly #met = new Set<string>();
  #lastFailure: string | null = null;

  constructor(components: LanComponents, serviceTag: string) {
    // This is the only method that the library calls. As a module of the node, it would store every invented peer.
    const addressManager = { getAddresses: components.addresses } as MulticastDNSComponents['addressManager'];
    const discovery = mdns({ serviceTag, interval: QUERY_INTERVAL_MS })({ addressManager, logger: components.logger });
    discovery.addEventListener('peer', ({ detail }) => void this.#onFound(detail));
    this.#components = components;
    this.#serviceTag = serviceTag;
    // The library's return type omits these methods, because a node usually calls them.
    this.#mdns = discovery as typeof discovery & Startable;
  }

  async start(): Promise<void> {
    await this.#mdns.start();
    // The library listens on all interfaces, but has no option for those on which it sends.
    const socket = this.#mdns.mdns!;
    socket.send = (packet) => {
      for (const sender of this.#senders.current()) sender.send(packet);
    };
    socket.query(this.#serviceTag, 'PTR');
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#mdns.stop();
    this.#senders.close();
  }

  /** Returns any connected peer. Throws JOIN_FAILED, with the likely causes, if a round of queries brings none. */
  async anyPeer(signal: AbortSignal = this.#stopping.signal): Promise<PeerName> {
    const { clock, connected } = this.#components;
    const deadlineMs = clock.nowMs() + QUERY_INTERVAL_MS;
    while (connected.size === 0 && clock.nowMs() < deadlineMs && !signal.aborted && !this.#stopping.signal.aborted) {
      await sleep(clock, POLL_MS, signal);
    }
    const [peer] = connected;
    if (peer === undefined) throw this.#lastFailure === null ? nobodyFound() : unreachable(this.#lastFailure);
    return peer;
  }

  async #onFound({ id, multiaddrs }: PeerInfo): Promise<void> {
    const { clock, peerId, connected, dial } = this.#components;
    const peer = id.toString();
    const addresses = dialable(multiaddrs).map((address) => address.encapsulate(`/p2p/${peer}`));
    const announcement = addresses.join(', ');
    if (addresses.length === 0 || id.equals(peerId) || (this.#met.has(announcement) && connected.size > 0)) return;
    if (this.#dialing.has(peer) || this.#dialing.size >= MAX_DIALS) return;
    this.#dialing.add(peer);
    try {
      if (peer < peerId.toString()) await sleep(clock, SECOND_DIAL_MS, this.#stopping.signal);
      if (!connected.has(peer)) await dial(addresses);
      if (this.#met.size >= MAX_REMEMBERED) this.#met.clear();
      this.#met.add(announcement);
    } catch (error) {
      this.#lastFailure = `a peer of this run has announced ${announcement}, but cannot be reached: ${causeOf(error)}`;
    } finally {
      this.#dialing.delete(peer);
    }
  }
}

/** A loopback address leads to the right peer only on its own machine, so it is the last resort. */
function dialable(announced: readonly Multiaddr[]): Multiaddr[] {
  const addresses = announced.filter(isTcp);
  const external = addresses.filter((address) => isExternallyReachable(address.toString()));
  return (external.length > 0 ? external : addresses).slice(0, STATUS_MAX_ADDRESSES);
}

function nobodyFound(): MurmurError {
  const hint =
    'start another one with the same name and key; murmur key names the file to copy to other machines. ' +
    'If one is running, the likely causes are a firewall that blocks UDP ' +
    "port 5353, guest Wi-Fi, a VPN, separate subnets, or the NAT of WSL or a container; or pass that peer's address as join";
  const problem = 'no other peer of this run has answered on the local network';
  return new MurmurError({ code: 'JOIN_FAILED', address: LAN, problem, hint });
}

function unreachable(problem: string): MurmurError {
  const hint = 'listen on a fixed port, such as 0.0.0.0:4001, and allow it in the firewall of that machine';
  return new MurmurError({ code: 'JOIN_FAILED', address: LAN, problem, hint });
}
