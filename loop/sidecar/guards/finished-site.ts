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
 * steps after the end of the run, which nobody has asked for, are ignored instead. Sites that agreed at first cannot be told from
 * random shards that the model overfits, so they only get a warning.
 */
export class FinishedSite {
  /** Whether the loop's further steps are ignored. */
  isOver = false;
  readonly #node: SwarmNode;
  /** The steps since a site was first seen to have finished. */
  #laterSteps: number | null = null;
  #hasWarned = false;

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
    if (!absences.isSkewed || this.#laterSteps < Math.max(GRACE_STEPS, passSteps)) return;
    if (absences.doSitesDiffer && isRunOver) this.isOver = true;
    else if (absences.doSitesDiffer) absences.markAbsent(finished);
    else if (!this.#hasWarned) this.#warn();
  }

  #warn(): void {
    this.#hasWarned = true;
    const problem = 'another peer has finished, and the model now leans toward the data of those that train on';
    this.#node.reporter.warn('ENDS_DIFFER', `${problem}; pass max_steps, so that all peers end together`);
  }
}
