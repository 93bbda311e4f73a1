import type { PeerEvent } from '../../peer/events/events.ts';
import type { PeerName } from '../../src/sum/origin.ts';

/** Tracks the peers that the others have given up, and of which the runner has heard nothing since. */
export class GivenUpPeers {
  readonly #shards = new Map<PeerName, number>();
  readonly #givenUp = new Set<number>();

  /** Call with every event of every peer. */
  record(shard: number, event: PeerEvent): void {
    this.#shards.set(event.peer, shard);
    const silent = event.type === 'member' && event.state === 'silent' ? this.#shards.get(event.member) : undefined;
    if (silent !== undefined) this.#givenUp.add(silent);
    // The report does not say whom it lacks, but a peer that is alive soon has another event.
    if (event.type === 'finished' && event.report.complete === false)
      for (const each of this.#shards.values()) this.#givenUp.add(each);
    this.#givenUp.delete(shard);
  }

  has(shard: number): boolean {
    return this.#givenUp.has(shard);
  }
}
