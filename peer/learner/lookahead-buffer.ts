import type { UnprunedIndices } from '../../src/compute/vectors.ts';
import { addScaled, lookAhead } from '../../src/compute/vectors.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { addInUnits } from '../../src/sum/delta.ts';
import type { Lookahead, LookaheadConditions, LookaheadForm } from '../replica/lookahead.ts';
import { lookaheadOf } from '../replica/lookahead.ts';
import type { ExchangeSetting } from '../replica/publishing/publisher.ts';
import type { Replica } from '../replica/replica.ts';
import type { StepHistory } from '../replica/step-history.ts';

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
  /** Set only for the `in-flight` form. `updates` is a decaying sum over as many rounds as an update takes to arrive. */
  readonly #inFlight: { history: StepHistory; updates: Float32Array; residualBeforeStep: Float32Array } | null;
  #lastUpdate: Delta | null = null;
  #label = '';

  /** @param history Required for the `in-flight` form, and null for the others. */
  constructor(form: LookaheadForm, replica: Replica, history: StepHistory | null = null) {
    const vector = () => new Float32Array(replica.size);
    this.ahead = form === 'in-flight' || form === 'recent' ? vector() : replica.residual;
    this.#form = form;
    this.#replica = replica;
    this.#inFlight = history && { history, updates: vector(), residualBeforeStep: vector() };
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
    const lookahead = lookaheadOf(this.#form, conditions, this.#inFlight?.history ?? null);
    if (this.#inFlight !== null) this.#fillInFlight(lookahead, conditions);
    else if (lookahead.recent === 0) {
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

  /** Called after the steps of a round, before its update is selected. */
  endRound(members: number, { localSteps, rate = 0 }: Pick<ExchangeSetting, 'localSteps' | 'rate'>): void {
    if (this.#inFlight === null) return;
    const { history, residualBeforeStep } = this.#inFlight;
    if (localSteps === 1) {
      history.beginStep(members, rate);
      history.record(residualBeforeStep, this.#replica.residual, 0, 1);
    } else history.retract();
  }

  /** Called after `delta` moves from the residual to the shared sum. */
  published(delta: Delta): void {
    if (this.#inFlight !== null) this.#lastUpdate = delta;
    else if (!this.#isResidual) addInUnits(this.ahead, delta, -this.#replica.unit);
  }

  get #isResidual(): boolean {
    return this.ahead === this.#replica.residual;
  }

  /** Within the round, the local weights then move as if the peer trained alone. */
  #fillInFlight(lookahead: Lookahead, { delayRounds, localSteps, contribution = 1 }: LookaheadConditions): void {
    const { residual, unit } = this.#replica;
    const { history, updates, residualBeforeStep } = this.#inFlight!;
    // This peer's own updates are in the shared sum already.
    const ofUpdates = lookahead.inFlight - 1;
    this.factor = 1 / contribution;
    this.#label = `${Number(lookahead.residual.toFixed(1))} x residual + ${Number(ofUpdates.toFixed(1))} x in flight`;
    this.ahead.fill(0);
    addScaled(this.ahead, residual, lookahead.residual * contribution);
    // If an update is applied one round after it was published, only the last one counts.
    decay(updates, 1 - 1 / Math.max(1, delayRounds - 1));
    if (this.#lastUpdate !== null) addInUnits(updates, this.#lastUpdate, unit);
    if (ofUpdates > 0) addScaled(this.ahead, updates, ofUpdates * contribution);
    if (lookahead.step < 0) addScaled(this.ahead, history.latest, lookahead.step * contribution);
    if (localSteps === 1) residualBeforeStep.set(residual);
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
