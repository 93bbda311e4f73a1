import type { RoundPlan } from './round-plan.ts';
import { planStream } from './stream-plan.ts';
import type { StreamConditions } from './time-to-result.ts';

/** Measurements that differ by less than this fraction give nearly the same plan. */
const TOLERANCE = 0.01;

/** Reuses a plan until its conditions change, because a search takes as long as a step of a small model. */
export class PlanCache {
  #searched: { readonly conditions: StreamConditions; readonly plan: RoundPlan } | null = null;

  /** See `planStream`. */
  plan(conditions: StreamConditions, last: RoundPlan | null): RoundPlan {
    const { maxSteps, receivers } = conditions;
    // A swarm that knows the length of its run plans alike at all times.
    const relevant = maxSteps && receivers > 0 ? { ...conditions, takenSteps: 0 } : conditions;
    if (this.#searched === null || !areClose(relevant, this.#searched.conditions))
      this.#searched = { conditions: relevant, plan: planStream(conditions, last) };
    return this.#searched.plan;
  }
}

function areClose(one: object, other: object): boolean {
  return Object.entries(one).every(([key, value]) => {
    const theirs = (other as Record<string, unknown>)[key];
    if (value === theirs) return true;
    // Counts, such as that of the receivers, have to be equal.
    if (typeof value === 'number' && typeof theirs === 'number')
      return !(Number.isInteger(value) && Number.isInteger(theirs)) && Math.abs(value / theirs - 1) < TOLERANCE;
    return value instanceof Object && theirs instanceof Object && areClose(value, theirs);
  });
}
