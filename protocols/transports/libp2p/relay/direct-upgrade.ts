import { setMaxListeners } from 'node:events';
import type { Connection, Libp2p, PeerId } from '@libp2p/interface';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import type { PeerName } from '../../../../src/sum/origin.ts';
import type { Warn } from '../../../../src/support/warnings.ts';
import { sleep } from '../../../../src/system/clock.ts';
import { systemClock } from '../../../../src/system/system-clock.ts';
import { STATUS_MAX_ADDRESSES } from '../../../status/constants.ts';
import { hostAndPortOf, isTcp, withoutName } from '../addresses.ts';
import type { SocketCounter } from '../counted-tcp.ts';
import type { AddressDialer } from '../dialer.ts';
import { byReach, isExternallyReachable } from '../own-addresses.ts';
import { byPreference, pathOf } from '../paths.ts';
import { FIRST_UPGRADE_RETRY_MS, MAX_UPGRADE_RETRY_MS, UPGRADE_TIMEOUT_MS } from './constants.ts';
import type { WebRtcComponents, WebRtcDialer } from './webrtc.ts';

export interface DirectUpgradeComponents {
  readonly node: Libp2p;
  readonly dialer: AddressDialer;
  readonly counter: SocketCounter;
  readonly libp2p: WebRtcComponents;
}

export interface DirectUpgradeInit {
  /** Returns the relays in use. Those with a TCP address are the only STUN servers. */
  readonly relays: () => readonly Multiaddr[];
  readonly onWarning: Warn;
}

/**
 * Tries to connect directly to every peer that is connected only through a relay: over TCP in case one of the two is
 * reachable, and over WebRTC, which can traverse NATs. The relayed connection stays open as the fallback.
 */
export class DirectUpgrade {
  readonly #components: DirectUpgradeComponents;
  readonly #init: DirectUpgradeInit;
  readonly #stop = new AbortController();
  readonly #upgrading = new Set<PeerName>();
  #webRtc: Promise<WebRtcDialer | null> | null = null;

  constructor(components: DirectUpgradeComponents, init: DirectUpgradeInit) {
    this.#components = components;
    this.#init = init;
    // Each relayed peer adds a listener, and Node warns about more than ten.
    setMaxListeners(0, this.#stop.signal);
    const { node } = components;
    node.addEventListener('peer:identify', ({ detail }) => void this.#upgrade(detail.peerId));
    node.addEventListener('connection:close', ({ detail }) => void this.#upgrade(detail.remotePeer));
  }

  /** Loads WebRTC, which takes time and memory that only peers with a relay should spend. */
  async prepare(): Promise<void> {
    this.#webRtc ??= this.#loadWebRtc();
    await this.#webRtc;
  }

  stop(): void {
    this.#stop.abort();
  }

  async #loadWebRtc(): Promise<WebRtcDialer | null> {
    const { libp2p, counter } = this.#components;
    const stunServers = () => this.#init.relays().filter(isTcp).map(hostAndPortOf);
    try {
      const { startWebRtc } = await import('./webrtc.ts');
      return await startWebRtc(libp2p, { counter, stunServers });
    } catch {
      const problem = 'the optional package node-datachannel is missing or does not run on this machine';
      this.#init.onWarning('WEBRTC_UNAVAILABLE', `${problem}, so connections between NATs stay relayed`);
      return null;
    }
  }

  async #upgrade(peer: PeerId): Promise<void> {
    const name = peer.toString();
    if (this.#upgrading.has(name)) return;
    this.#upgrading.add(name);
    const { signal } = this.#stop;
    for (let retryMs = FIRST_UPGRADE_RETRY_MS; !signal.aborted; retryMs = Math.min(2 * retryMs, MAX_UPGRADE_RETRY_MS)) {
      const relayed = this.#onlyRelayed(peer);
      if (relayed === undefined) break;
      await this.#attempt(relayed);
      if (this.#onlyRelayed(peer) !== undefined) await sleep(systemClock, retryMs, signal);
    }
    this.#upgrading.delete(name);
  }

  #onlyRelayed(peer: PeerId): Connection | undefined {
    const [best] = byPreference(this.#components.node.getConnections(peer));
    return best !== undefined && pathOf(best) === 'relayed' ? best : undefined;
  }

  async #attempt(relayed: Connection): Promise<void> {
    const attempt = new AbortController();
    const abort = () => attempt.abort();
    const cancel = systemClock.after(UPGRADE_TIMEOUT_MS, abort);
    this.#stop.signal.addEventListener('abort', abort);
    await Promise.allSettled([
      this.#dialTcp(relayed.remotePeer, attempt.signal),
      this.#dialWebRtc(relayed, attempt.signal),
    ]);
    this.#stop.signal.removeEventListener('abort', abort);
    cancel();
  }

  async #dialTcp(peer: PeerId, signal: AbortSignal): Promise<void> {
    const { node, dialer } = this.#components;
    const { addresses } = await node.peerStore.get(peer);
    const listening = addresses
      .map((each) => each.multiaddr)
      .filter((each) => isTcp(each) && isExternallyReachable(`${each}`));
    const named = byReach(listening).map((address) => multiaddr(`${withoutName(address)}/p2p/${peer}`));
    await dialer.dialAgain(named.slice(0, STATUS_MAX_ADDRESSES), signal);
  }

  /** One WebRTC connection serves both directions, so only the peer with the lower name dials. */
  async #dialWebRtc(relayed: Connection, signal: AbortSignal): Promise<void> {
    if (this.#components.node.peerId.toString() > relayed.remotePeer.toString()) return;
    await (await this.#webRtc)?.(relayed, signal);
  }
}
