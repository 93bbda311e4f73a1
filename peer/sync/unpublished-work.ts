import type { Range } from '../../src/sum/delta.ts';
import { partitionRange } from '../../src/sum/delta.ts';

/** Rounds to publish after the last step. In a short run, much of what a peer has learned is still in the residual. */
const CLOSING_ROUNDS = 2;
/** A jump counts as published after rounds of this many bits per parameter in all, which leave under 1% of it. */
const JUMP_BITS = 8;

/** Keeps track of what a peer's residual holds that still has to be published. */
export class UnpublishedWork {
  #hasChanged = false;
  #isClosing = false;
  #closingRounds = 0;
  /** For each partition with a jump, the bits per parameter that it still has to publish. */
  readonly #jumpBits = new Map<number, number>();
  /** The partitions whose last update could not carry their largest values. */
  readonly #clipped = new Set<number>();
  readonly #size: number;
  readonly #partitions: number;

  /** @param partitions The number of updates that a round over all `size` parameters is split into. */
  constructor(size: number, partitions: number) {
    this.#size = size;
    this.#partitions = partitions;
  }

  get isEmpty(): boolean {
    return this.#closingRounds === 0 && this.#clipped.size === 0 && !(this.#isClosing && this.#jumpBits.size > 0);
  }

  addSteps(): void {
    this.#hasChanged = true;
    this.#isClosing = false;
  }

  /** Records a jump. What the rounds leave of it is flushed before the closing rounds. */
  addJump(range: Range): void {
    for (const { partition } of this.#overlaps(range)) this.#jumpBits.set(partition, JUMP_BITS);
    this.#hasChanged = true;
  }

  hasJump(range: Range): boolean {
    return this.#overlaps(range).some(({ partition }) => this.#jumpBits.has(partition));
  }

  /** Schedules the rest of all jumps and then the closing rounds, if this peer has changed the weights at all. */
  close(hasClosingRounds: boolean): void {
    this.#isClosing = true;
    if (this.#hasChanged && hasClosingRounds) this.#closingRounds = CLOSING_ROUNDS;
  }

  /** Returns a partition to publish at the highest rate. Without receivers, the closing rounds are exact anyway. */
  nextFlush(hasReceivers: boolean): number | undefined {
    const [clipped] = this.#clipped;
    return clipped ?? (this.#isClosing && hasReceivers ? this.#jumpBits.keys().next().value : undefined);
  }

  beginRound(): void {
    this.#closingRounds = Math.max(0, this.#closingRounds - 1);
  }

  /** Records an update of a range with `rate` bits per parameter. */
  published(range: Range, rate: number): void {
    for (const { partition, share } of this.#overlaps(range)) {
      const owed = (this.#jumpBits.get(partition) ?? 0) - share * rate;
      if (owed > 0) this.#jumpBits.set(partition, owed);
      else this.#jumpBits.delete(partition);
      if (share === 1) this.#clipped.delete(partition);
    }
  }

  /** Records that an update could not carry the largest values of a range. */
  addClipped(range: Range): void {
    for (const { partition } of this.#overlaps(range)) {
      this.#clipped.add(partition);
      // No later round refines values this large, whose quantization error is large too.
      if (this.#isClosing) this.#jumpBits.set(partition, 2 * JUMP_BITS);
    }
  }

  /** Returns the partitions that a range touches, each with the fraction of it that the range covers. */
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
