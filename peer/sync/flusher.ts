import { MAX_RATE } from '../../src/codecs/rate-encoder.ts';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { partitionRange, type Range } from '../../src/sum/delta.ts';
import { Notifier, waitUntil } from '../../src/support/notifier.ts';
import type { Engine } from '../engine/engine.ts';
import type { BackgroundWork } from '../engine/round-driver.ts';
import type { Piece, UploadPacer } from './closing/upload-pacer.ts';

/**
 * A weight edit counts as published once this many bits per parameter have been sent. Less than 1% of the edit is then
 * left in the residual.
 */
const JUMP_BITS = 8;

export interface FlusherComponents {
  readonly engine: Engine;
  readonly pacer: UploadPacer;
  /** Publishes a piece of the model at a rate in bits per entry, and returns the bytes sent. */
  readonly flush: (piece: Piece, rate: number, isMerge: boolean) => Promise<number>;
}

/**
 * Publishes the parts of the residual that must arrive in full, however slow the link is:
 * - Values that were clipped to fit in an update.
 * - Jumps, which are weight edits outside the optimizer, such as loading a checkpoint.
 * - The merge after a long network split. It is sent at once, because the other peers would otherwise learn it again.
 */
export class Flusher implements BackgroundWork {
  readonly added = new Notifier();
  readonly #components: FlusherComponents;
  readonly #size: number;
  /** The number of equal partitions of the model. */
  readonly #partitions: number;
  /** For each partition with a weight edit, the bits per parameter that are still to be published. */
  readonly #jumpBits = new Map<number, number>();
  /** The partitions whose last update clipped its largest values. */
  readonly #clipped = new Set<number>();
  /** The partition that is being published in pieces, and the fraction of it that they have covered. */
  #begun: { readonly partition: number; readonly done: number; readonly isMerge: boolean } | null = null;
  #hasChanged = false;
  #isClosing = false;
  /** The partitions that hold a merge. They are also in `#jumpBits`. */
  readonly #merged = new Set<number>();
  #mergePacer: UploadPacer | null = null;
  #isPublishing = false;

  constructor(components: FlusherComponents, { layout, exchange }: SwarmConfig) {
    this.#components = components;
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

  /** Records that the whole residual holds a merge. It has a pacer of its own, because that measures one upload. */
  addMerge(pacer: UploadPacer): void {
    this.#mergePacer = pacer;
    this.addJump({ low: 0, high: this.#size });
    for (const partition of this.#jumpBits.keys()) this.#merged.add(partition);
    this.added.notify();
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
      else for (const pending of [this.#jumpBits, this.#merged]) pending.delete(partition);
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
    const { node, rounds } = this.#components.engine;
    if (this.#hasChanged && node.members.live().length === 0) this.addJump({ low: 0, high: this.#size });
    this.#isClosing = true;
    this.added.notify();
    await waitUntil(() => this.isIdle, rounds.changes, signal);
  }

  publishNext(): Promise<void> | null {
    const { engine, flush } = this.#components;
    const { node, uplink } = engine;
    const partition = this.#next;
    if (partition === undefined || node.exchange.catchUp.isStale) return null;
    const isAlone = node.members.live().length === 0;
    const bytes = (MAX_RATE * this.#size) / this.#partitions / 8;
    const { done, isMerge } = this.#begun ?? { done: 0, isMerge: this.#merged.has(partition) };
    const pacer = isMerge ? this.#mergePacer! : this.#components.pacer;
    const isPaced = (this.#isClosing || isMerge) && !isAlone;
    const wanted = isPaced ? Math.min(bytes, pacer.maxBytes) : bytes;
    const backlog = isPaced ? uplink.closingBacklog() : uplink.backlog();
    if (!isAlone && (backlog > 1 || uplink.available(wanted) < wanted)) return null;
    const rate = isAlone ? Number.POSITIVE_INFINITY : MAX_RATE;
    if (done === 0) this.published(partitionRange(partition, this.#partitions, this.#size), rate);
    const { piece, share } = pacer.next(partition, done, isPaced ? bytes : 0);
    this.#begun = done + share < 1 ? { partition, done: done + share, isMerge } : null;
    this.#isPublishing = true;
    return flush(piece, rate, isMerge).then((sentBytes) => {
      if (isPaced) pacer.sent(sentBytes);
      this.#isPublishing = false;
    });
  }

  get #next(): number | undefined {
    const due = this.#isClosing ? this.#jumpBits.keys() : this.#merged;
    const [partition] = this.#clipped.size > 0 ? this.#clipped : due;
    return this.#begun?.partition ?? partition;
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
