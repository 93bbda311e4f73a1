import type { PeerName } from '../../../src/sum/origin.ts';

/**
 * Assigns an epoch to the connections between each pair of peers. The epoch increases whenever a connection closes, so
 * that a delayed close notification cannot close a newer connection.
 */
export class ConnectionEpochs {
  readonly #current = new Map<string, number>();

  current(one: PeerName, other: PeerName): number {
    return this.#current.get(pair(one, other)) ?? 0;
  }

  end(one: PeerName, other: PeerName, epoch: number): void {
    const key = pair(one, other);
    this.#current.set(key, Math.max(this.#current.get(key) ?? 0, epoch + 1));
  }
}

function pair(one: PeerName, other: PeerName): string {
  return one < other ? `${one} ${other}` : `${other} ${one}`;
}
