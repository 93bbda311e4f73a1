/** A partition counts as idle if it sends less than this fraction of its allotted bytes. The rest may be saved. */
const IDLE_SHARE = 0.5;

/**
 * Saves the bytes that idle partitions leave unused, so that busy partitions can send more. Audio encoders move bits
 * between frames in the same way.
 */
export class BitReservoir {
  /** For each round of the last two passes, the number of bytes that the round left unused. */
  #unused: number[] = [];
  /** The most bytes that can be saved, and so the longest burst. */
  capacity = 0;
  #bytes = 0;
  #perRound = 0;

  /** The extra bytes that the next round may send on top of its allotted bytes. */
  get bonus(): number {
    return Math.min(this.#bytes, this.#perRound);
  }

  /**
   * Records a round that was allotted `own` bytes and has sent `sent` bytes. Returns the bytes to charge to the budget.
   * Saved bytes are charged when they enter the reservoir, and not again when a later round spends them.
   */
  settle(own: number, sent: number, passRounds: number): number {
    const drawn = Math.max(0, Math.min(this.bonus, sent - own));
    const unused = sent < IDLE_SHARE * own ? own - sent : 0;
    this.#unused = [...this.#unused, unused].slice(-2 * passRounds);
    const [earlier, latest] = [this.#unused.slice(0, -passRounds), this.#unused.slice(-passRounds)];
    // `capacity` is the smaller of the unused totals of the last two passes. A surplus of that size is likely to recur.
    const capacity = earlier.length < passRounds ? 0 : Math.min(sumOf(earlier), sumOf(latest));
    this.capacity = capacity;
    const saved = Math.max(0, Math.min(unused, capacity - this.#bytes));
    this.#bytes = Math.min(capacity, this.#bytes + saved - drawn);
    this.#perRound = capacity / Math.max(1, latest.filter((bytes) => bytes === 0).length);
    return sent + saved - drawn;
  }
}

function sumOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0);
}
