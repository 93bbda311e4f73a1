import { configError, type MurmurError } from '../../src/support/errors.ts';
import { formatList } from '../../src/support/format.ts';
import type { LaunchedPeer } from '../launch/launched-peer.ts';
import type { FollowedHost } from './followed-host.ts';

/** Peers that all listen connect within seconds. They report a missing one after 10 or 20. */
export const CONNECT_SECONDS = 30;

/** Detects peers that all listen, but cannot reach each other. */
export class ConnectionWatch {
  readonly #hosts: readonly FollowedHost[];
  readonly #peers: readonly LaunchedPeer[];
  #stalledSeconds = 0;

  constructor(hosts: readonly FollowedHost[], peers: readonly LaunchedPeer[]) {
    this.#hosts = hosts;
    this.#peers = peers;
  }

  /** Call when a peer has found another. */
  recordProgress(): void {
    this.#stalledSeconds = 0;
  }

  /** Call once a second until training begins. Returns the error that ends the launch, or null. */
  tick(): MurmurError | null {
    const isStalled =
      this.#peers.every(({ isListening }) => isListening) && this.#peers.some(({ lacksMembers }) => lacksMembers);
    this.#stalledSeconds = isStalled ? this.#stalledSeconds + 1 : 0;
    if (this.#stalledSeconds < CONNECT_SECONDS) return null;
    const places = this.#hosts.map(({ name, ready }) => `${name} at TCP port ${ready!.ports.join(' and ')}`);
    return configError(
      '--hosts',
      `the peers cannot connect to each other; they listen on ${formatList(places)}`,
      'open that port in the firewall of at least one host, or run murmur relay where all hosts can reach it and pass --relay',
    );
  }
}
