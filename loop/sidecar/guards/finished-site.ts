import type { SwarmNode } from '../../../peer/engine/swarm-node.ts';
import { GRACE_STEPS, type SiteAbsences } from '../../../peer/membership/site-absences.ts';

export interface SiteConditions {
  readonly absences: SiteAbsences;
  readonly passSteps: number;
  /** Whether the swarm has been stopped, or has completed its `maxSteps`. */
  readonly isRunOver: boolean;
}

/**
 * A model forgets a site with other data if the rest train on after it has finished. That site then counts as missing. Only
 * steps after the end of the run, which nobody has asked for, are ignored instead.
 */
export class FinishedSite {
  /** Whether the loop's further steps are ignored. */
  isOver = false;
  readonly #node: SwarmNode;
  /** The steps since a site was first seen to have finished. */
  #laterSteps: number | null = null;

  constructor(node: SwarmNode) {
    this.#node = node;
  }

  /** Call after each sync. */
  advance(steps: number, { absences, passSteps, isRunOver }: SiteConditions): void {
    const finished = this.#node.members.live().filter(({ status, samples }) => status?.loop?.final && samples > 0);
    if (this.#laterSteps === null) {
      if (finished.length > 0) this.#laterSteps = 0;
      return;
    }
    this.#laterSteps += steps;
    if (!absences.doSitesDiffer || this.#laterSteps < Math.max(GRACE_STEPS, passSteps)) return;
    if (isRunOver) this.isOver = true;
    else absences.markAbsent(finished);
  }
}
