/** A rejected update lowers the limit to this fraction of the weight that it had. */
const BACKOFF = 0.5;
/** The limit doubles in this many good passes. Each rejection costs a round, so a faster recovery would waste many. */
const DOUBLING_PASSES = 64;

/**
 * Limits a weight above 1 once the guard has rejected an amplified update. Sound steps can overshoot when they are
 * multiplied, above all near a minimum of the loss. See `fairWeight`.
 */
export class AmplificationLimit {
  #limit = Number.POSITIVE_INFINITY;
  #latestWeight = 1;

  /** Returns the weight for the next sync. */
  apply(weight: number): number {
    this.#latestWeight = Math.min(weight, this.#limit);
    return this.#latestWeight;
  }

  /** Call when an update has been rejected. Returns whether it was amplified, so that its steps may have been sound. */
  backOff(): boolean {
    if (this.#latestWeight <= 1) return false;
    this.#limit = Math.max(1, BACKOFF * this.#latestWeight);
    return true;
  }

  /** Call after each good pass outside of probation. A peer that keeps diverging thus stays at a weight of 1, and stops. */
  recover(): void {
    this.#limit *= 2 ** (1 / DOUBLING_PASSES);
  }
}
