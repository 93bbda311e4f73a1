import { PlanCache } from './plan-cache.ts';
import { ROUND_OVERHEAD_BYTES, type RoundPlan } from './round-plan.ts';
import type { StreamConditions } from './time-to-result.ts';

const UNLIMITED = Number.POSITIVE_INFINITY;

/** Limits a pruned peer to its density times the bytes per step that a dense peer would send on an unlimited link. */
export class DensityCeiling {
  /** The density of the weights that the peer is training. It is 1 before pruning and in dense phases. */
  density = 1;
  /** The most bytes per step and receiver, as of the last `update`. */
  bytesPerStep = UNLIMITED;
  readonly #plans = new PlanCache();
  #densePlan: RoundPlan | null = null;
  #unlimitedPassSteps = UNLIMITED;

  update(conditions: StreamConditions): void {
    // Tables are not pruned, so the density says nothing about a change that is mostly in them.
    const applies = this.density < 1 && conditions.receivers > 0 && !conditions.trainsTables;
    this.bytesPerStep = applies ? this.density * this.#denseBytesPerStep(conditions) : UNLIMITED;
  }

  /**
   * Returns the steps of a pass, without what this ceiling has added to them. The phases of a replica depend on that length,
   * and the ceiling on the phase, so a compressed phase would otherwise prolong itself.
   */
  withoutCeiling(passSteps: number): number {
    if (this.bytesPerStep === UNLIMITED) this.#unlimitedPassSteps = passSteps;
    return Math.min(passSteps, this.#unlimitedPassSteps);
  }

  #denseBytesPerStep(conditions: StreamConditions): number {
    const link = { latencyMs: conditions.link.latencyMs, bytesPerMs: UNLIMITED, maxRoundBytes: UNLIMITED };
    // The ceiling is that of IID shards, whatever this peer's data.
    const dense = { ...conditions, link, measuredBytesPerMs: UNLIMITED, budget: null, isSkewed: false };
    this.#densePlan = this.#plans.plan(dense, this.#densePlan);
    const { rate, steps } = this.#densePlan;
    return ((rate * conditions.parameters) / 8 + ROUND_OVERHEAD_BYTES) / steps;
  }
}
