import type { Members } from '../../../peer/membership/members.ts';
import { FORGETTING_SKEW, GRACE_STEPS } from '../../../peer/membership/site-absences.ts';

/** Ends the training on non-IID shards once one of them has finished, so that the others cannot take over the model. */
export class FinishedSite {
  /** Whether the loop's further steps are ignored. */
  isOver = false;
  readonly #members: Members;
  /** The skew can be measured only while all sites train. */
  #skew = 0;
  /** The steps since a site was first seen to have finished. */
  #laterSteps: number | null = null;

  constructor(members: Members) {
    this.#members = members;
  }

  /** Call after each sync. See `LoopFairness.skew`. */
  advance(steps: number, skew: number, passSteps: number): void {
    if (this.#laterSteps !== null) {
      this.#laterSteps += steps;
      this.isOver ||= this.#skew >= FORGETTING_SKEW && this.#laterSteps >= Math.max(GRACE_STEPS, passSteps);
    } else if (this.#members.everyLive(({ status, samples }) => !status?.loop?.final || samples === 0)) {
      this.#skew = skew;
    } else {
      this.#laterSteps = 0;
    }
  }
}
