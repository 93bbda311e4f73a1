import type { UnprunedIndices } from '../../src/compute/vectors.ts';
import { addScaled, lookAhead } from '../../src/compute/vectors.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { addInUnits } from '../../src/sum/delta.ts';
import type { Replica } from '../replica/replica.ts';
import type { LookaheadConditions, LookaheadForm } from '../strategies/lookahead.ts';
import { lookaheadOf } from '../strategies/lookahead.ts';

/**
 * Holds a learner's `Lookahead` as one vector, so that each local step needs a single pass over it. Gradients are
 * computed at the local weights, `sharedWeights + factor * ahead`.
 */
export class LookaheadBuffer {
  /** The residual itself if the lookahead is a multiple of it, and otherwise a separate vector. */
  ahead: Float32Array;
  factor = 1;
  /** The decay factor that was applied to `ahead` at the start of this round. */
  kept = 1;
  readonly #form: LookaheadForm;
  readonly #replica: Replica;
  #label = '';

  constructor(form: LookaheadForm, replica: Replica) {
    this.ahead = form === 'recent' ? new Float32Array(replica.size) : replica.residual;
    this.#form = form;
    this.#replica = replica;
  }

  /** Whether to zero the momentum of the entries that a sparse update sends. With `recent`, that costs accuracy. */
  get masksMomentum(): boolean {
    return this.#isResidual;
  }

  /** Returns a label for reports, such as `2 x residual`. */
  describe(): string {
    return this.#form === 'auto' ? `auto: ${this.#label}` : this.#label;
  }

  beginRound(conditions: LookaheadConditions): void {
    const lookahead = lookaheadOf(this.#form, conditions);
    if (lookahead.recent === 0) {
      this.ahead = this.#replica.residual;
      this.factor = lookahead.residual;
      this.kept = 1;
      this.#label = `${Number(this.factor.toFixed(2))} x residual`;
    } else {
      if (this.#isResidual) this.ahead = new Float32Array(this.#replica.size);
      this.factor = lookahead.recent;
      // With a delay of one round the recent steps are cleared, so training starts at the shared weights.
      this.kept = 1 - 1 / conditions.delayRounds;
      decay(this.ahead, this.kept);
      this.#label = `${this.factor} x recent`;
    }
  }

  /** Called after `step` is subtracted from the residual. */
  onStep(step: Float32Array): void {
    if (!this.#isResidual) addScaled(this.ahead, step, -1);
  }

  /** Called after `delta` moves from the residual to the shared sum. */
  published(delta: Delta): void {
    if (!this.#isResidual) addInUnits(this.ahead, delta, -this.#replica.unit);
  }

  get #isResidual(): boolean {
    return this.ahead === this.#replica.residual;
  }
}

/** Writes the local weights to `into`. If `kept` is not null, writes only the entries that are not pruned. */
export function writeLocalWeights(
  { sum, unit }: Replica,
  lookahead: LookaheadBuffer,
  into: Float32Array,
  kept: UnprunedIndices,
): void {
  for (const places of kept ?? [null]) lookAhead(into, { sum: sum.values, unit }, lookahead, places);
}

function decay(values: Float32Array, factor: number): void {
  if (factor === 0) values.fill(0);
  else for (let i = 0; i < values.length; i++) values[i]! *= factor;
}
