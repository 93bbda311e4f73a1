import type { IdleSteps } from '../../../protocols/status/messages.ts';

/** Steps count as idle if their energy is below this fraction of both their own peak and the updates of the others. */
const IDLE_ENERGY = 1e-3;

export interface MeasuredPass {
  /** This peer's step count at its end. */
  readonly step: number;
  /** That of this peer's change. */
  readonly energy: number;
  /** See `ShardConflict.energyRatio`. */
  readonly ratio: number;
}

/**
 * Detects steps that no longer move the weights while those of the other peers do. One bad batch can inflate Adam's second
 * moment for thousands of steps, which would use up the swarm's `maxSteps`.
 */
export class StallDetector {
  /** Undefined until the first stall. */
  idle: IdleSteps | undefined;
  #peak = 0;
  #lastStep = 0;
  /** The end of the last pass that has moved the weights. */
  #movedStep = 0;

  /** Returns whether a stall has begun or ended. It ends once no other peer is left to do the work. */
  endPass({ step, energy, ratio }: MeasuredPass, hasActivePeer: boolean): boolean {
    const { earlier = 0, since = null } = this.idle ?? {};
    const wasQuiet = this.#movedStep < this.#lastStep;
    this.#peak = Math.max(this.#peak, energy);
    if (energy >= IDLE_ENERGY * this.#peak) this.#movedStep = step;
    const isStalled = hasActivePeer && wasQuiet && this.#movedStep < step && (since !== null || ratio < IDLE_ENERGY);
    const hasChanged = isStalled === (since === null);
    if (hasChanged)
      this.idle = isStalled ? { earlier, since: this.#lastStep } : { earlier: earlier + step - since!, since: null };
    this.#lastStep = step;
    return hasChanged;
  }
}

/** Returns how many of a peer's steps have been idle. */
export function idleAmong(steps: number, idle: IdleSteps | undefined): number {
  return Math.min(steps, (idle?.earlier ?? 0) + Math.max(0, steps - (idle?.since ?? steps)));
}
