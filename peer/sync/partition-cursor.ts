import { partitionRange, type Range } from '../../src/sum/delta.ts';

/** The model is divided into this many equal buckets, each of which records the step of its last sync. */
const BUCKETS = 1024;

export interface Partition extends Range {
  readonly index: number;
  /** The number of partitions in the pass that this partition belongs to. */
  readonly count: number;
}

/** Walks over the model, one partition per round. The number of partitions may change from one round to the next. */
export class PartitionCursor {
  readonly #size: number;
  /** The fraction of the model that precedes the next partition. */
  #position = 0;
  /** The number of parameters that the current pass has covered. */
  #covered = 0;
  #isStaggered = false;
  readonly #syncedAt = new Float64Array(BUCKETS);
  #steps = 0;

  constructor(size: number) {
    this.#size = size;
  }

  /** Returns the next partition when the model is split into `count` partitions. Does not move the cursor. */
  peek(count: number): Partition {
    const index = Math.round(this.#position * count) % count;
    return { index, count, ...partitionRange(index, count, this.#size) };
  }

  /**
   * Moves the cursor past a partition. The first call instead moves it to `phase`. All peers thus sync the same
   * partition first, so that their first steps can be compared.
   *
   * @param phase The position of this peer's second partition, as a fraction of the model. Each peer has a different
   *   phase, so that the peers sync different partitions from then on.
   */
  take({ high }: Partition, phase: number): void {
    this.#position = this.#isStaggered ? high / this.#size : phase;
    this.#isStaggered = true;
  }

  /**
   * Returns the number of steps between the last sync of a range and the latest sync of any range. If the parts of the
   * range were synced at different times, the oldest part counts.
   */
  stepsSince({ low, high }: Range): number {
    let earliest = this.#steps;
    for (let bucket = this.#bucketOf(low), last = this.#bucketOf(high - 1); bucket <= last; bucket++)
      earliest = Math.min(earliest, this.#syncedAt[bucket]!);
    return this.#steps - earliest;
  }

  /** Whether every part of a range has been synced since training began. */
  hasSynced(range: Range): boolean {
    return this.stepsSince(range) < this.#steps;
  }

  /** Records the sync of a range, and returns whether that sync has completed a pass. */
  advance({ low, high }: Range, steps: number): boolean {
    this.#steps += steps;
    this.#syncedAt.fill(this.#steps, this.#bucketOf(low), this.#bucketOf(high));
    this.#covered += high - low;
    if (this.#covered < this.#size) return false;
    this.#covered = 0;
    return true;
  }

  #bucketOf(position: number): number {
    return Math.floor((position * BUCKETS) / this.#size);
  }
}
