import type { Connection, Libp2p } from '@libp2p/interface';
import type { PeerName } from '../../../src/sum/origin.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import { MAX_CONNECTIONS } from './constants.ts';
import type { PathMonitor } from './path-monitor.ts';
import { transportOf } from './paths.ts';
import { DEDICATED_RELAY_AGENT } from './relay/constants.ts';

/** When a process exits, all of its connections close within this time. */
const EXIT_MS = 2_000;

type Listener = (peer: PeerName, connected: boolean) => void;

/** Tracks which peers are connected, and which have exited. A dedicated relay is no peer, so it is listed apart. */
export class ConnectedPeers {
  readonly names = new Set<PeerName>();
  readonly relays = new Set<PeerName>();
  readonly #listeners: Listener[] = [];
  /** When the remote host last closed a TCP connection. After a disconnect, only peers that have exited remain. */
  readonly #closedAtMs = new Map<PeerName, number>();

  constructor(node: Libp2p, monitor: PathMonitor) {
    node.addEventListener('peer:connect', ({ detail }) => this.#set(detail.toString(), true));
    node.addEventListener('peer:disconnect', ({ detail }) => {
      this.relays.delete(detail.toString());
      this.#set(detail.toString(), false);
    });
    node.addEventListener('peer:identify', ({ detail }) => {
      if (detail.agentVersion !== DEDICATED_RELAY_AGENT) return;
      if (detail.connection.status === 'open') this.relays.add(detail.peerId.toString());
      this.#set(detail.peerId.toString(), false);
    });
    node.addEventListener('connection:close', ({ detail }) => this.#closed(detail, monitor.hasTimedOut(detail)));
  }

  onChange(listener: Listener): void {
    this.#listeners.push(listener);
  }

  /** Returns whether a peer's own host closed its TCP connection. Other transports cannot tell why they closed. */
  hasExited(peer: PeerName): boolean {
    return !this.names.has(peer) && this.#closedAtMs.has(peer);
  }

  #set(peer: PeerName, connected: boolean): void {
    if (this.names.has(peer) === connected) return;
    if (connected) this.names.add(peer);
    else this.names.delete(peer);
    if (connected || systemClock.nowMs() - (this.#closedAtMs.get(peer) ?? 0) > EXIT_MS) this.#closedAtMs.delete(peer);
    for (const listener of this.#listeners) listener(peer, connected);
  }

  #closed(connection: Connection, hasTimedOut: boolean): void {
    if (transportOf(connection) !== 'tcp') return;
    const peer = connection.remotePeer.toString();
    if (hasTimedOut) this.#closedAtMs.delete(peer);
    else this.#closedAtMs.set(peer, systemClock.nowMs());
    if (this.#closedAtMs.size > MAX_CONNECTIONS) this.#closedAtMs.delete(this.#closedAtMs.keys().next().value!);
  }
}
