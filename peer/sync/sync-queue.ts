import type { Partition, PartitionCursor } from './partition-cursor.ts';

/**
 * The upcoming syncs that have been announced to the loop. Each entry is a partition, or null for the whole model. An
 * announced sync is never changed, because a loop on an accelerator begins a sync before the previous sync has ended.
 */
export class SyncQueue {
  readonly #cursor: PartitionCursor;
  #announced: (Partition | null)[] = [];

  constructor(cursor: PartitionCursor) {
    this.#cursor = cursor;
  }

  get next(): Partition | null {
    return this.#announced[0] ?? null;
  }

  /** The partitions after `next`. Their syncs may run concurrently with the sync of `next`. */
  get later(): Partition[] {
    return this.#announced.slice(1).filter((partition) => partition !== null);
  }

  /**
   * Removes the finished sync, if any, and announces new ones until `depth` are queued. Stops early after a sync of the
   * whole model, or if the next partition overlaps a queued one.
   *
   * @param partitions The number of partitions in a pass.
   * @param phase The position of this peer's second partition, as a fraction of the model. See `PartitionCursor.take`.
   */
  advance({ partitions, depth, phase }: Record<'partitions' | 'depth' | 'phase', number>): void {
    const announced = this.#announced;
    announced.shift();
    while (announced.length < depth && !announced.includes(null)) {
      const next = partitions === 1 ? null : this.#cursor.peek(partitions);
      if (next !== null && announced.some((other) => other!.low < next.high && next.low < other!.high)) return;
      if (next !== null) this.#cursor.take(next, phase);
      announced.push(next);
    }
  }

  /** Drops all announced syncs, so that the next one covers the whole model. */
  clear(): void {
    this.#announced = [];
  }
}
