/** The number of good rounds after which a peer is trusted again. */
const PROBATION_ROUNDS = 16;
/** A peer stops training after this many divergences without completing a probation in between. */
const MAX_DIVERGENCES = 8;

/** Counts a peer's discarded rounds, and decides when it has to stop. */
export class Probation {
  #divergences = 0;
  #roundsLeft = 0;

  get isActive(): boolean {
    return this.#roundsLeft > 0;
  }

  accepted(): void {
    if (this.#roundsLeft > 0 && --this.#roundsLeft === 0) this.#divergences = 0;
  }

  /** Begins a probation, or begins it again, without counting a divergence. */
  begin(): void {
    this.#roundsLeft = PROBATION_ROUNDS;
  }

  /** Records a discarded round, and returns whether the peer may keep training. */
  rejected(): boolean {
    this.begin();
    return ++this.#divergences < MAX_DIVERGENCES;
  }
}
