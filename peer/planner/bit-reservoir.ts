/** A partition that uses less than this fraction of its bytes is mostly untouched. */
const IDLE_SHARE = 0.5;

/** Passes the bytes that untouched partitions cannot use on to the others, as an audio encoder does between frames. */
export class BitReservoir {
  /** What each round of the last two passes has left unused. */
  #unused: number[] = [];
  #bytes = 0;
  #perRound = 0;

  /** The bytes that the next round may send beyond its own. */
  get bonus(): number {
    return Math.min(this.#bytes, this.#perRound);
  }

  /** Records a round that has `sent` more or fewer than its `own` bytes. Returns those that the budget has to pay now. */
  settle(own: number, sent: number, passRounds: number): number {
    const drawn = Math.max(0, Math.min(this.bonus, sent - own));
    const unused = sent < IDLE_SHARE * own ? own - sent : 0;
    this.#unused = [...this.#unused, unused].slice(-2 * passRounds);
    const [earlier, latest] = [this.#unused.slice(0, -passRounds), this.#unused.slice(-passRounds)];
    // Only what two passes in a row have left is likely to be left again.
    const capacity = earlier.length < passRounds ? 0 : Math.min(sumOf(earlier), sumOf(latest));
    const saved = Math.max(0, Math.min(unused, capacity - this.#bytes));
    this.#bytes = Math.min(capacity, this.#bytes + saved - drawn);
    this.#perRound = capacity / Math.max(1, latest.filter((bytes) => bytes === 0).length);
    return sent + saved - drawn;
  }
}

function sumOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0);
}
