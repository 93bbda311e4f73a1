/** A peer stops waiting for the others' updates once the mean wait exceeds this fraction of a round. */
const MAX_WAITED_SHARE = 0.1;
/**
 * Each wait is capped at this fraction of a round before it enters the mean. Peers need one long wait to align their
 * rounds, and that wait alone should not suspend waiting.
 */
const MAX_COUNTED_SHARE = 0.5;
const SMOOTHING = 0.1;
/** The number of rounds for which waiting is first suspended. Each later suspension is twice as long as the last. */
const FIRST_PAUSE_ROUNDS = 32;

/**
 * Temporarily stops this peer from waiting for the other peers' updates between rounds, if a slow peer makes the waits
 * too long.
 */
export class WaitingLimit {
  #waitedShare = 0;
  #pauseRounds = FIRST_PAUSE_ROUNDS;
  /** The number of rounds until waiting is allowed again. */
  #roundsLeft = 0;

  get allowsWaiting(): boolean {
    return this.#roundsLeft === 0;
  }

  /** @param waitedShare The wait before a round as a fraction of its training time, or null if the plan has no wait. */
  recordRound(waitedShare: number | null): void {
    if (this.#roundsLeft > 0) this.#roundsLeft--;
    if (waitedShare === null) return;
    this.#waitedShare += SMOOTHING * (Math.min(waitedShare, MAX_COUNTED_SHARE) - this.#waitedShare);
    if (this.#waitedShare <= MAX_WAITED_SHARE) return;
    this.#roundsLeft = this.#pauseRounds;
    this.#pauseRounds *= 2;
    this.#waitedShare = 0;
  }
}
