import type { Status } from '../../protocols/status/messages.ts';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import type { PeerName } from '../../src/sum/origin.ts';

/** The latest status message from a peer that has not completed the handshake. */
export interface HeldStatus {
  readonly status: Status;
  readonly receivedAtMs: number;
}

/**
 * Holds the status messages of peers that have not completed the handshake. Anyone can invent names, so these peers are
 * not members yet.
 */
export class UnmetPeers {
  /** Ordered from oldest to newest. */
  readonly #statuses = new Map<PeerName, HeldStatus>();

  /** Stores a status message without its large version vector, and evicts the oldest if the map is full. */
  note(name: PeerName, status: Status, receivedAtMs: number): void {
    this.#statuses.delete(name);
    this.#statuses.set(name, { status: { ...status, vector: null }, receivedAtMs });
    if (this.#statuses.size > MAX_PEERS) this.#statuses.delete(this.#statuses.keys().next().value!);
  }

  get(name: PeerName): HeldStatus | undefined {
    return this.#statuses.get(name);
  }

  /** Removes and returns a peer's status message. Call when the peer is admitted. */
  take(name: PeerName): Status | undefined {
    const held = this.#statuses.get(name);
    this.#statuses.delete(name);
    return held?.status;
  }
}
