import { networkInterfaces } from 'node:os';
import type { Connection, IdentifyResult, Libp2p } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import type { PeerName } from '../../../../src/sum/origin.ts';
import { firstNotified, Notifier, Timeout } from '../../../../src/support/notifier.ts';
import type { Warn } from '../../../../src/support/warnings.ts';
import { sleep } from '../../../../src/system/clock.ts';
import { systemClock } from '../../../../src/system/system-clock.ts';
import { hostAndPortOf, withoutName } from '../addresses.ts';
import { type AddressDialer, causeOf } from '../dialer.ts';
import { isExternallyReachable } from '../own-addresses.ts';
import { byPreference, pathOf, transportOf } from '../paths.ts';
import type { CircuitTransport } from './circuit-transport.ts';
import * as limits from './constants.ts';
import type { DirectUpgrade } from './direct-upgrade.ts';
import { fetchPeerList, RENDEZVOUS_PROTOCOL } from './rendezvous.ts';

export interface RelayClientComponents {
  readonly node: Libp2p;
  readonly dialer: AddressDialer;
  readonly transport: CircuitTransport;
  readonly upgrade: DirectUpgrade;
}

export interface RelayClientInit {
  readonly named: readonly Multiaddr[];
  /** False for a visitor, which only dials out. */
  readonly reserves: boolean;
  readonly onWarning: Warn;
}

/**
 * Keeps this peer reachable through relays, and dials the peers that they list. It uses the relays that the user named,
 * and, if this peer is behind a NAT, a few members that it could dial.
 */
export class RelayClient {
  readonly #components: RelayClientComponents;
  readonly #init: RelayClientInit;
  readonly #stop = new AbortController();
  readonly #disconnects = new Notifier();
  /** The relays in use, including those whose reservation is still pending. */
  readonly #sessions = new Map<PeerName, Promise<void>>();
  /** The address of each relay that holds a reservation for this peer. */
  readonly #reserved = new Map<PeerName, Multiaddr>();
  readonly #dialing = new Set<PeerName>();

  constructor(components: RelayClientComponents, init: RelayClientInit) {
    this.#components = components;
    this.#init = init;
    components.node.addEventListener('peer:disconnect', () => this.#disconnects.notify());
    components.node.addEventListener('peer:identify', ({ detail }) => this.#adoptIfUseful(detail));
  }

  /** The relays through which this peer can be dialed. Each address ends in the relay's name. */
  get relays(): Multiaddr[] {
    return [...this.#reserved.values()];
  }

  start(): void {
    for (const address of this.#init.named) void this.#stayConnected(address);
  }

  stop(): void {
    this.#stop.abort();
  }

  async #stayConnected(address: Multiaddr): Promise<void> {
    const { node, dialer } = this.#components;
    const { signal } = this.#stop;
    let isDown = false;
    const onReady = () => {
      if (isDown) this.#init.onWarning('RELAY_REACHED', `reached the relay ${address} again`);
      isDown = false;
    };
    while (!signal.aborted) {
      try {
        const relay = await dialer.dial([address], AbortSignal.timeout(limits.RELAY_DIAL_TIMEOUT_MS));
        if (relay === node.peerId.toString()) return;
        await this.#use(relay, address, onReady);
      } catch (error) {
        if (signal.aborted) return;
        const hint =
          'check that it is running, that its port is open, that it has the same key, and that it allows this peer';
        const message = `cannot use the relay ${address}: ${causeOf(error)}; ${hint}`;
        if (!isDown) this.#init.onWarning('RELAY_UNREACHABLE', message);
        isDown = true;
        await sleep(systemClock, limits.RELAY_REDIAL_MS, signal);
      }
    }
  }

  #adoptIfUseful({ connection, protocols, agentVersion, observedAddr }: IdentifyResult): void {
    const transport = transportOf(connection);
    if (connection.direction !== 'outbound' || (transport !== 'tcp' && transport !== 'websocket')) return;
    if (!protocols.includes(RENDEZVOUS_PROTOCOL) || this.#sessions.size >= limits.ENOUGH_RELAYS) return;
    // A listener behind a reverse proxy observes only that proxy.
    const isHidden = transport === 'websocket' || (observedAddr !== undefined && !isLocal(observedAddr));
    if (!(this.#init.reserves && isHidden) && agentVersion !== limits.DEDICATED_RELAY_AGENT) return;
    let isAccepted = false;
    const { remotePeer, remoteAddr } = connection;
    this.#use(remotePeer.toString(), remoteAddr, () => (isAccepted = true)).catch((error) => {
      // If the connection is lost, the member is redialed like any other, and is then adopted again.
      if (isAccepted || connection.status !== 'open' || this.#stop.signal.aborted) return;
      const hint = 'name another one with --relay if peers cannot reach each other';
      this.#init.onWarning('RELAY_UNREACHABLE', `cannot use ${remoteAddr} as a relay: ${causeOf(error)}; ${hint}`);
    });
  }

  /** Uses a relay until its connection closes. Calls `onReady` once it has accepted this peer. */
  async #use(relay: PeerName, address: Multiaddr, onReady: () => void): Promise<void> {
    await this.#register(relay, address);
    onReady();
    const session = this.#sessions.get(relay) ?? this.#poll(relay, address).finally(() => this.#forget(relay));
    this.#sessions.set(relay, session);
    await session;
  }

  async #poll(relay: PeerName, address: Multiaddr): Promise<void> {
    const { signal } = this.#stop;
    for (;;) {
      const interval = new Timeout(systemClock, limits.RENDEZVOUS_MS);
      await firstNotified([interval, this.#disconnects], signal);
      interval.cancel();
      if (signal.aborted || this.#connectionTo(relay) === undefined) return;
      await this.#register(relay, address);
    }
  }

  /** Makes or renews the reservation, and dials the relay's other peers. */
  async #register(relay: PeerName, address: Multiaddr): Promise<void> {
    const { transport, upgrade } = this.#components;
    const { reserves } = this.#init;
    const named = multiaddr(`${withoutName(address)}/p2p/${relay}`);
    if (reserves) await upgrade.prepare();
    const connection = this.#connectionTo(relay);
    if (connection === undefined) throw new Error('the connection was closed');
    if (reserves) await transport.reservationStore.addRelay(connection.remotePeer, 'configured');
    const listed = await fetchPeerList(connection, this.#stop.signal);
    if (reserves) this.#reserved.set(relay, named);
    for (const peer of listed) void this.#dialThrough(named, peer);
  }

  async #dialThrough(relay: Multiaddr, peer: PeerName): Promise<void> {
    const { node, dialer } = this.#components;
    if (this.#dialing.has(peer) || node.getPeers().length + this.#dialing.size > limits.MAX_LISTED_PEERS) return;
    this.#dialing.add(peer);
    try {
      await dialer.dial([multiaddr(`${relay}/p2p-circuit/p2p/${peer}`)]);
    } catch {
      // The peer is dialed again if the relay still lists it.
    } finally {
      this.#dialing.delete(peer);
    }
  }

  #connectionTo(relay: PeerName): Connection | undefined {
    const connections = byPreference(this.#components.node.getConnections(peerIdFromString(relay)));
    return connections.find((connection) => pathOf(connection) === 'direct');
  }

  #forget(relay: PeerName): void {
    this.#sessions.delete(relay);
    this.#reserved.delete(relay);
  }
}

/** Returns whether an address belongs to this host. If another peer sees a foreign one, a NAT lies between them. */
function isLocal(address: Multiaddr): boolean {
  if (!isExternallyReachable(`${address}`)) return true;
  const { host } = hostAndPortOf(address);
  return Object.values(networkInterfaces()).some((own) => own?.some((each) => each.address === host));
}
