import type { Partition, PartitionCursor } from './partition-cursor.ts';

/**
 * The syncs that have been announced to the loop, of which null stands for the whole model. A loop on an accelerator
 * begins one before the last has ended, so an announcement is never revised.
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

  /** The partitions after `next` that may be synced at the same time as it. */
  get later(): Partition[] {
    return this.#announced.slice(1).filter((partition) => partition !== null);
  }

  /**
   * Removes the sync that has ended, if any, and announces syncs until there are `depth`. Those of the whole model, and
   * those that overlap, have to wait for the earlier ones.
   *
   * @param partitions The number of partitions in a pass.
   * @param phase See `PartitionCursor.take`.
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

  /** Makes the next upload that of the whole model. */
  clear(): void {
    this.#announced = [];
  }
}
