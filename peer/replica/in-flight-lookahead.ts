import { addScaled } from '../../src/compute/vectors.ts';
import { addInUnits, type Delta } from '../../src/sum/delta.ts';
import type { Lookahead, LookaheadConditions, RoundShape } from './lookahead.ts';
import type { Replica } from './replica.ts';
import { pendingFactors } from './step-factors.ts';
import { StepHistory } from './step-history.ts';

/**
 * The lookahead of the `adaptive` strategy. This peer's residual stands in for those of the others, and its last updates
 * for those that are still in flight. Within a round, the local weights move as if the peer trained alone.
 */
export class InFlightLookahead implements Lookahead {
  readonly masksMomentum = false;
  readonly kept = 1;
  readonly ahead: Float32Array;
  readonly history: StepHistory;
  readonly #replica: Replica;
  /** A decaying sum of this peer's updates, over as many rounds as an update takes to arrive. */
  readonly #inFlight: Float32Array;
  readonly #residualBeforeStep: Float32Array;
  #lastUpdate: Delta | null = null;
  #factor = 1;
  #label = '';

  constructor(replica: Replica) {
    this.ahead = new Float32Array(replica.size);
    this.history = new StepHistory(replica);
    this.#inFlight = new Float32Array(replica.size);
    this.#residualBeforeStep = new Float32Array(replica.size);
    this.#replica = replica;
  }

  get factor(): number {
    return this.#factor;
  }

  describe(): string {
    return this.#label;
  }

  beginRound(conditions: LookaheadConditions): void {
    const { members, delayRounds, localSteps, contribution = 1, isAfterWait, labelSkew } = conditions;
    const { residual, unit } = this.#replica;
    const { history } = this;
    const others = members - 1;
    const factors = pendingFactors({ others, missing: isAfterWait ? 0 : others, contribution, labelSkew, history });
    // This peer's own updates are in the shared sum already.
    const ofUpdate = factors.inFlight - 1;
    this.#factor = 1 / contribution;
    this.#label = `${Number(factors.residual.toFixed(1))} x residual + ${Number(ofUpdate.toFixed(1))} x in flight`;
    this.ahead.fill(0);
    addScaled(this.ahead, residual, factors.residual * contribution);
    // An update that is applied one round after it was published makes only the last update count.
    const kept = 1 - 1 / Math.max(1, delayRounds - 1);
    if (kept === 0) this.#inFlight.fill(0);
    else for (let i = 0; i < this.#inFlight.length; i++) this.#inFlight[i]! *= kept;
    if (this.#lastUpdate !== null) addInUnits(this.#inFlight, this.#lastUpdate, unit);
    if (ofUpdate > 0) addScaled(this.ahead, this.#inFlight, ofUpdate * contribution);
    if (factors.step < 0) addScaled(this.ahead, history.latest, factors.step * contribution);
    if (localSteps === 1) this.#residualBeforeStep.set(residual);
  }

  onStep(step: Float32Array): void {
    addScaled(this.ahead, step, -1);
  }

  endRound(members: number, { localSteps, rate = 0 }: RoundShape): void {
    if (localSteps === 1) {
      this.history.beginStep(members, rate);
      this.history.record(this.#residualBeforeStep, this.#replica.residual, 0, 1);
    } else this.history.retract();
  }

  published(delta: Delta): void {
    this.#lastUpdate = delta;
  }
}
