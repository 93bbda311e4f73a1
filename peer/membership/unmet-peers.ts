import type { Status } from '../../protocols/status/messages.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { MAX_PEERS } from '../../src/swarm-config.ts';

/** The latest word of a peer that has not said hello. */
export interface Rumour {
  readonly status: Status;
  readonly heardMs: number;
}

/** What peers say that have not said hello: anybody can make up names, so they count for nothing until they do. */
export class UnmetPeers {
  /** The latest last. */
  readonly #rumours = new Map<PeerName, Rumour>();

  /** Without the vector, which takes most of a status, and at the cost of whoever has said nothing for longest. */
  note(name: PeerName, status: Status, heardMs: number): void {
    this.#rumours.delete(name);
    this.#rumours.set(name, { status: { ...status, vector: null }, heardMs });
    if (this.#rumours.size > MAX_PEERS) this.#rumours.delete(this.#rumours.keys().next().value!);
  }

  get(name: PeerName): Rumour | undefined {
    return this.#rumours.get(name);
  }

  /** The last word of a peer that counts from now on. */
  take(name: PeerName): Status | undefined {
    const rumour = this.#rumours.get(name);
    this.#rumours.delete(name);
    return rumour?.status;
  }
}
