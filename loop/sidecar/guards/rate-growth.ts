import { STEP_PEAK_DECAY } from '../../../peer/accumulator/guards/update-guard.ts';

/** Follows the loop's learning rate, because a step that grows with that is neither a bad step nor a jump. */
export class RateGrowth {
  /** The latest rate that the loop has reported, or 0 if it is not known. */
  current = 0;
  /** It decays like the peak of the step sizes, so that a cyclic rate does not raise that peak again and again. */
  #peak = 0;

  /** Call once per sync. Returns the factor, at least 1, by which the rate exceeds its recent peak. */
  take(): number {
    const growth = this.#peak > 0 ? Math.max(1, this.current / this.#peak) : 1;
    this.#peak = Math.max(this.current, STEP_PEAK_DECAY * this.#peak);
    return growth;
  }
}
