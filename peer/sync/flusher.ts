import { MAX_RATE } from '../../src/codecs/rate-encoder.ts';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { partitionRange, type Range } from '../../src/sum/delta.ts';
import { Notifier, waitUntil } from '../../src/support/notifier.ts';
import type { Engine } from '../engine/engine.ts';
import type { BackgroundWork } from '../engine/round-driver.ts';

/**
 * A weight edit counts as published once this many bits per parameter have been sent. Less than 1% of the edit is then
 * left in the residual.
 */
const JUMP_BITS = 8;

/** Publishes one of the model's equal partitions at a rate in bits per entry. */
type Flush = (partition: number, rate: number) => Promise<void>;

/**
 * Publishes the parts of the residual that must arrive in full, however slow the link is:
 * - Values that were clipped to fit in an update.
 * - Jumps, which are weight edits outside the optimizer, such as loading a checkpoint.
 */
export class Flusher implements BackgroundWork {
  readonly added = new Notifier();
  readonly #engine: Engine;
  readonly #flush: Flush;
  readonly #size: number;
  /** The number of equal partitions of the model. Each flush publishes one. */
  readonly #partitions: number;
  /** For each partition with a weight edit, the bits per parameter that are still to be published. */
  readonly #jumpBits = new Map<number, number>();
  /** The partitions whose last update clipped its largest values. */
  readonly #clipped = new Set<number>();
  #hasChanged = false;
  #isClosing = false;
  #isPublishing = false;

  constructor(engine: Engine, flush: Flush, { layout, exchange }: SwarmConfig) {
    this.#engine = engine;
    this.#flush = flush;
    this.#size = layout.size;
    this.#partitions = exchange.partitions;
  }

  get isIdle(): boolean {
    return this.#next === undefined && !this.#isPublishing;
  }

  addSteps(): void {
    this.#hasChanged = true;
    this.#isClosing = false;
  }

  /** Records a weight edit. Ordinary rounds publish as much of the edit as they can, and `close` publishes the rest. */
  addJump(range: Range): void {
    for (const { partition } of this.#overlaps(range)) this.#jumpBits.set(partition, JUMP_BITS);
    this.#hasChanged = true;
  }

  /** Whether a range of the residual holds a weight edit that has not been fully published. */
  hasJump(range: Range): boolean {
    return this.#overlaps(range).some(({ partition }) => this.#jumpBits.has(partition));
  }

  /** Records that `range` has been published at `rate` bits per parameter. */
  published(range: Range, rate: number): void {
    for (const { partition, share } of this.#overlaps(range)) {
      const owed = (this.#jumpBits.get(partition) ?? 0) - share * rate;
      if (owed > 0) this.#jumpBits.set(partition, owed);
      else this.#jumpBits.delete(partition);
      if (share === 1) this.#clipped.delete(partition);
    }
  }

  /** Records that an update has clipped the largest values of a range. */
  addClipped(range: Range): void {
    for (const { partition } of this.#overlaps(range)) {
      this.#clipped.add(partition);
      // If closing, treat the partition as a weight edit with twice the usual bits. Large values leave a large
      // quantization error, and no later round will correct it.
      if (this.#isClosing) this.#jumpBits.set(partition, 2 * JUMP_BITS);
    }
    this.added.notify();
  }

  /** Publishes all pending weight edits, until `signal` aborts. A peer that is alone publishes its whole residual. */
  async close(signal: AbortSignal): Promise<void> {
    const { node, rounds } = this.#engine;
    if (this.#hasChanged && node.members.live().length === 0) this.addJump({ low: 0, high: this.#size });
    this.#isClosing = true;
    this.added.notify();
    await waitUntil(() => this.isIdle, rounds.changes, signal);
  }

  publishNext(): Promise<void> | null {
    const { node, uplink } = this.#engine;
    const partition = this.#next;
    if (partition === undefined || node.exchange.catchUp.isStale) return null;
    const isAlone = node.members.live().length === 0;
    const bytes = (MAX_RATE * this.#size) / this.#partitions / 8;
    if (!isAlone && (uplink.backlog() > 1 || uplink.available(bytes) < bytes)) return null;
    this.#isPublishing = true;
    return this.#flush(partition, isAlone ? Number.POSITIVE_INFINITY : MAX_RATE).then(() => {
      this.#isPublishing = false;
    });
  }

  get #next(): number | undefined {
    const [partition] = this.#clipped.size > 0 || !this.#isClosing ? this.#clipped : this.#jumpBits.keys();
    return partition;
  }

  /** Returns the partitions that a range overlaps, each with the fraction of the partition that the range covers. */
  #overlaps({ low, high }: Range): { partition: number; share: number }[] {
    const overlaps = [];
    for (let partition = Math.floor((low * this.#partitions) / this.#size); partition < this.#partitions; partition++) {
      const range = partitionRange(partition, this.#partitions, this.#size);
      if (range.low >= high) break;
      const share = (Math.min(high, range.high) - Math.max(low, range.low)) / (range.high - range.low);
      if (share > 0) overlaps.push({ partition, share });
    }
    return overlaps;
  }
}
