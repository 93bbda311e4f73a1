import type { SwarmNode } from '../../../peer/engine/swarm-node.ts';
import { FORGETTING_SKEW, GRACE_STEPS } from '../../../peer/membership/site-absences.ts';

export interface SiteConditions {
  /** See `LoopFairness.skew`. */
  readonly skew: number;
  readonly passSteps: number;
  /** Whether the loop draws its samples from data that all peers have. */
  readonly sharesData: boolean;
}

/** Ends the training on non-IID shards once one of them has finished, so that the others cannot take over the model. */
export class FinishedSite {
  /** Whether the loop's further steps are ignored. */
  isOver = false;
  /** Whether the loop has trained on despite a strong skew, because it shares its data. */
  hasIgnoredSkew = false;
  readonly #node: SwarmNode;
  /** The skew can be measured only while all sites train. */
  #skew = 0;
  /** The steps since a site was first seen to have finished. */
  #laterSteps: number | null = null;
  /** The step count of that site. */
  #lastStep = 0;

  constructor(node: SwarmNode) {
    this.#node = node;
  }

  /** Call after each sync. */
  advance(steps: number, { skew, passSteps, sharesData }: SiteConditions): void {
    const { members, metrics } = this.#node;
    if (this.#laterSteps !== null) {
      this.#laterSteps += steps;
      const graceSteps = Math.max(GRACE_STEPS, passSteps);
      if (this.#skew < FORGETTING_SKEW || this.#laterSteps < graceSteps) return;
      // Noise can look like a skew, even for hundreds of steps. So on shared data, a loop may always catch up.
      if (sharesData && metrics.swarm.own < this.#lastStep + graceSteps) this.hasIgnoredSkew = true;
      else this.isOver = true;
    } else if (members.everyLive(({ status, samples }) => !status?.loop?.final || samples === 0)) {
      this.#skew = skew;
    } else {
      this.#laterSteps = 0;
      this.#lastStep = Math.max(...members.live().map(({ status, samples }) => (status?.loop?.final ? samples : 0)));
    }
  }
}
