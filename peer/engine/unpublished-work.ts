/** Rounds to publish after the last step. In a short run, much of what a peer has learned is still in the residual. */
const CLOSING_ROUNDS = 2;
/** A jump counts as published after rounds of this many bits per parameter in all, which leave under 1% of it. */
const JUMP_BITS = 8;

/** Keeps track of what a peer's residual holds that still has to be published. */
export class UnpublishedWork {
  /** The number of rounds of steps that no update has covered yet. */
  rounds = 0;
  #hasChanged = false;
  #isClosing = false;
  #closingRounds = 0;
  /** For each partition with a jump, the bits per parameter that it still has to publish. */
  readonly #jumpBits = new Map<number, number>();
  /** The partitions whose last update could not carry their largest values. */
  readonly #clipped = new Set<number>();

  get hasSteps(): boolean {
    return this.rounds > 0;
  }

  get hasRound(): boolean {
    return this.hasSteps || this.#closingRounds > 0;
  }

  get isEmpty(): boolean {
    return !this.hasRound && this.#clipped.size === 0;
  }

  addSteps(isPublished: boolean): void {
    if (!isPublished) this.rounds++;
    this.#hasChanged = true;
    this.#isClosing = false;
  }

  /** Records a jump in a partition. What the rounds leave of it is flushed before the closing rounds. */
  addJump(partition: number): void {
    this.#jumpBits.set(partition, JUMP_BITS);
    this.#hasChanged = true;
  }

  /** Schedules the rest of all jumps and then the closing rounds, if this peer has changed the weights at all. */
  close(): void {
    this.#isClosing = true;
    if (this.#hasChanged) this.#closingRounds = CLOSING_ROUNDS - Number(this.hasSteps);
  }

  /** Returns a partition to publish at the highest rate. Without receivers, the closing rounds are exact anyway. */
  nextFlush(hasReceivers: boolean): number | undefined {
    const [clipped] = this.#clipped;
    return clipped ?? (this.#isClosing && hasReceivers ? this.#jumpBits.keys().next().value : undefined);
  }

  beginRound(): void {
    if (!this.hasSteps) this.#closingRounds--;
    this.rounds = 0;
  }

  /** Records an update of a partition with `rate` bits per parameter. */
  published(partition: number, rate: number): void {
    const owed = (this.#jumpBits.get(partition) ?? 0) - rate;
    if (owed > 0) this.#jumpBits.set(partition, owed);
    else this.#jumpBits.delete(partition);
    this.#clipped.delete(partition);
  }

  /** Records that an update could not carry the largest values of a partition. */
  addClipped(partition: number): void {
    this.#clipped.add(partition);
  }
}
