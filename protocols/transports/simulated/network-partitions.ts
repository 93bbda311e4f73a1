import type { PeerName } from '../../../src/sum/origin.ts';

const nobody: ReadonlySet<PeerName> = new Set();

/** The injected connectivity faults: a two-sided network partition, and a one-way block between two sets of peers. */
export class NetworkPartitions {
  #parted = nobody;
  #from = nobody;
  #to = nobody;
  /** Incremented by every call to `block`. */
  blockCount = 0;

  /** Partitions these peers from all others. An empty list heals the partition. */
  partition(names: readonly PeerName[]): void {
    this.#parted = new Set(names);
  }

  /** Blocks traffic from `from` to `to`, replacing any previous block. */
  block(from: readonly PeerName[], to: readonly PeerName[]): void {
    this.#from = new Set(from);
    this.#to = new Set(to);
    this.blockCount++;
  }

  /** Returns whether two peers are on opposite sides of the partition. */
  separates(one: PeerName, other: PeerName): boolean {
    return this.#parted.size > 0 && this.#parted.has(one) !== this.#parted.has(other);
  }

  /** Returns whether traffic in this direction is blocked. */
  blocks(from: PeerName, to: PeerName): boolean {
    return this.#from.size > 0 && this.#from.has(from) && this.#to.has(to);
  }

  /** Returns whether either direction is blocked, which prevents new connections. */
  blocksEitherWay(one: PeerName, other: PeerName): boolean {
    return this.blocks(one, other) || this.blocks(other, one);
  }
}
