import type { Status } from '../../protocols/status/messages.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { MAX_PEERS } from '../../src/swarm-config.ts';

/** The latest word of a peer that has not said hello. */
export interface Rumor {
  readonly status: Status;
  readonly heardMs: number;
}

/** What peers say that have not said hello: anybody can make up names, so they count for nothing until they do. */
export class UnmetPeers {
  /** The latest last. */
  readonly #rumors = new Map<PeerName, Rumor>();

  /** Without the vector, which takes most of a status, and at the cost of whoever has said nothing for longest. */
  note(name: PeerName, status: Status, heardMs: number): void {
    this.#rumors.delete(name);
    this.#rumors.set(name, { status: { ...status, vector: null }, heardMs });
    if (this.#rumors.size > MAX_PEERS) this.#rumors.delete(this.#rumors.keys().next().value!);
  }

  get(name: PeerName): Rumor | undefined {
    return this.#rumors.get(name);
  }

  /** The last word of a peer that counts from now on. */
  take(name: PeerName): Status | undefined {
    const rumor = this.#rumors.get(name);
    this.#rumors.delete(name);
    return rumor?.status;
  }
}
