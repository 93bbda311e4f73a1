import type { UnprunedIndices } from '../../src/compute/vectors.ts';
import { addScaled, lookAhead } from '../../src/compute/vectors.ts';
import { addInUnits, type Delta } from '../../src/sum/delta.ts';
import type { Replica } from './replica.ts';

/** The measurements that determine the form and size of the lookahead. */
export interface LookaheadConditions {
  /** The number of contributing peers, including this one. */
  readonly members: number;
  /** The number of rounds between publishing an update and other peers applying it. At least 1. */
  readonly delayRounds: number;
  readonly localSteps: number;
  /** The factor by which this peer's steps are scaled. */
  readonly contribution?: number;
  /** Whether the others' updates of the last round have arrived, because this peer has waited for them. */
  readonly isAfterWait?: boolean | undefined;
  /** The total variation distance, in [0, 1], between the labels of this peer's shard and of the whole data set. */
  readonly labelSkew: number;
}

/**
 * An estimate of the updates that the swarm has computed but not yet delivered. Gradients are computed at the local
 * weights, `sharedWeights + factor * ahead`.
 *
 * All n peers take similar steps at the same time. A peer that added only its own residual would see 1/n of the
 * progress that is in flight, and the swarm would overshoot. See docs/algorithm.md.
 */
export interface Lookahead {
  /** Returns a label for reports, such as `2 x residual`. */
  describe(): string;
  /** Whether to zero the momentum of the entries that a sparse update sends (momentum factor masking). */
  readonly masksMomentum: boolean;
  beginRound(conditions: LookaheadConditions): void;
  /** Called after `step` is subtracted from the residual. */
  onStep(step: Float32Array): void;
  /** Called after `delta` moves from the residual to the shared sum. */
  published(delta: Delta): void;
  /** The vector that is scaled by `factor` and added to the shared weights: the residual, or a separate buffer. */
  readonly ahead: Float32Array;
  readonly factor: number;
  /** The decay factor that was applied to `ahead` at the start of this round. It is 1 for the residual. */
  readonly kept: number;
}

/** Writes the local weights to `into`. If `kept` is not null, writes only the entries that are not pruned. */
export function writeLocalWeights(
  replica: Replica,
  lookahead: Lookahead,
  into: Float32Array,
  kept: UnprunedIndices,
): void {
  const { sum, unit } = replica;
  for (const places of kept ?? [null]) lookAhead(into, { sum: sum.values, unit }, lookahead, places);
}

/** A shard with at least this much label skew is treated as non-IID. */
const SKEWED_LABELS = 0.25;
/** With IID shards and up to this many peers, the residual lookahead does at least as well as the recent one. */
const RESIDUAL_MEMBERS = 8;
/** The longest delay for the residual lookahead. With 4 local steps, its factor reaches the cap of n at this delay. */
const RESIDUAL_DELAY_ROUNDS = 16;

/** A lookahead of `c * residual`: this peer's unpublished steps, scaled up to account for the other peers. */
export class ResidualLookahead implements Lookahead {
  readonly masksMomentum = true;
  readonly ahead: Float32Array;
  readonly kept = 1;
  readonly #fixedFactor: number | null;
  #factor = 1;

  /** @param fixedFactor The factor c, or null to compute it in each round with `residualFactor`. */
  constructor({ residual }: Replica, fixedFactor: number | null) {
    this.ahead = residual;
    this.#fixedFactor = fixedFactor;
  }

  get factor(): number {
    return this.#factor;
  }

  describe(): string {
    return `${Number(this.#factor.toFixed(2))} x residual`;
  }

  beginRound(conditions: LookaheadConditions): void {
    this.#factor = this.#fixedFactor ?? residualFactor(conditions);
  }

  onStep(): void {}
  published(): void {}
}

/** A lookahead of `n * recent`, where `recent` is a decaying sum of this peer's steps minus its published updates. */
export class RecentLookahead implements Lookahead {
  /**
   * With many peers, masking removes too much momentum. At 16 peers and 4% density, accuracy was 83.7% with masking and
   * 85.4% without.
   */
  readonly masksMomentum = false;
  readonly ahead: Float32Array;
  readonly #unit: number;
  #members = 1;
  #kept = 1;

  constructor({ size, unit }: Replica) {
    this.ahead = new Float32Array(size);
    this.#unit = unit;
  }

  get factor(): number {
    return this.#members;
  }

  get kept(): number {
    return this.#kept;
  }

  describe(): string {
    return `${this.#members} x recent`;
  }

  /** Decays the recent steps. If the delay is one round they are cleared, so training starts at the shared weights. */
  beginRound({ members, delayRounds }: LookaheadConditions): void {
    this.#members = members;
    const kept = 1 - 1 / delayRounds;
    this.#kept = kept;
    const { ahead } = this;
    if (kept === 0) ahead.fill(0);
    else for (let i = 0; i < ahead.length; i++) ahead[i]! *= kept;
  }

  onStep(step: Float32Array): void {
    addScaled(this.ahead, step, -1);
  }

  published(delta: Delta): void {
    addInUnits(this.ahead, delta, -this.#unit);
  }
}

/** Chooses between the residual and the recent lookahead at the start of each round. Switching resets the state. */
export class AutoLookahead implements Lookahead {
  readonly #replica: Replica;
  #form: Lookahead;

  constructor(replica: Replica) {
    this.#replica = replica;
    this.#form = new ResidualLookahead(replica, null);
  }

  describe(): string {
    return `auto: ${this.#form.describe()}`;
  }

  get masksMomentum(): boolean {
    return this.#form.masksMomentum;
  }

  get ahead(): Float32Array {
    return this.#form.ahead;
  }

  get factor(): number {
    return this.#form.factor;
  }

  get kept(): number {
    return this.#form.kept;
  }

  beginRound(conditions: LookaheadConditions): void {
    const isResidual =
      conditions.members <= RESIDUAL_MEMBERS &&
      conditions.delayRounds <= RESIDUAL_DELAY_ROUNDS &&
      conditions.labelSkew < SKEWED_LABELS;
    if (isResidual !== this.#form instanceof ResidualLookahead) {
      this.#form = isResidual ? new ResidualLookahead(this.#replica, null) : new RecentLookahead(this.#replica);
    }
    this.#form.beginRound(conditions);
  }

  onStep(step: Float32Array): void {
    this.#form.onStep(step);
  }

  published(delta: Delta): void {
    this.#form.published(delta);
  }
}

/**
 * The lookahead of the `adaptive` strategy. This peer's residual stands in for those of the others, and its last updates
 * for those that are still in flight. Within a round, the local weights move as if the peer trained alone.
 */
export class InFlightLookahead implements Lookahead {
  readonly masksMomentum = false;
  readonly kept = 1;
  readonly ahead: Float32Array;
  readonly #replica: Replica;
  /** A decaying sum of this peer's updates, over as many rounds as an update takes to arrive. */
  readonly #inFlight: Float32Array;
  #lastUpdate: Delta | null = null;
  #factor = 1;
  #label = '';

  constructor(replica: Replica) {
    this.ahead = new Float32Array(replica.size);
    this.#inFlight = new Float32Array(replica.size);
    this.#replica = replica;
  }

  get factor(): number {
    return this.#factor;
  }

  describe(): string {
    return this.#label;
  }

  beginRound({ members, delayRounds, contribution = 1, isAfterWait, labelSkew }: LookaheadConditions): void {
    const { residual, unit } = this.#replica;
    const alike = (members - 1) * (1 - labelSkew);
    const ofResidual = pendingFactor(alike, contribution);
    const ofUpdate = isAfterWait ? 0 : IN_FLIGHT_SIMILARITY * alike;
    this.#factor = 1 / contribution;
    this.#label = `${Number(ofResidual.toFixed(1))} x residual + ${Number(ofUpdate.toFixed(1))} x in flight`;
    this.ahead.fill(0);
    addScaled(this.ahead, residual, ofResidual * contribution);
    // An update that is applied one round after it was published makes only the last update count.
    const kept = 1 - 1 / Math.max(1, delayRounds - 1);
    if (kept === 0) this.#inFlight.fill(0);
    else for (let i = 0; i < this.#inFlight.length; i++) this.#inFlight[i]! *= kept;
    if (this.#lastUpdate !== null) addInUnits(this.#inFlight, this.#lastUpdate, unit);
    if (ofUpdate > 0) addScaled(this.ahead, this.#inFlight, ofUpdate * contribution);
  }

  onStep(step: Float32Array): void {
    addScaled(this.ahead, step, -1);
  }

  published(delta: Delta): void {
    this.#lastUpdate = delta;
  }
}

/** How much of its own update a peer expects in the concurrent update of each other peer. Their batches differ. */
export const IN_FLIGHT_SIMILARITY = 0.7;
/** The same for residuals, which also hold older noise. */
const RESIDUAL_SIMILARITY = 0.5;

/**
 * Returns the multiple of its residual that a peer adds to the shared weights, to account for the residuals of `others`
 * other peers. Otherwise each peer would learn again what they have not published yet, and the sum would overshoot. A
 * peer never sees more than its own unscaled steps.
 */
export function pendingFactor(others: number, contribution: number): number {
  return Math.min(1 / contribution, 1 + RESIDUAL_SIMILARITY * others);
}

export function createLookahead(kind: 'auto' | 'recent' | 'in-flight' | number, replica: Replica): Lookahead {
  if (kind === 'in-flight') return new InFlightLookahead(replica);
  if (kind === 'auto') return new AutoLookahead(replica);
  return kind === 'recent' ? new RecentLookahead(replica) : new ResidualLookahead(replica, kind);
}

/**
 * Returns the factor c in `c * residual`. It errs on the high side: too small a factor ruins training, while too large
 * a factor costs only a few tenths of a point of accuracy. See docs/algorithm.md.
 */
export function residualFactor({ members: n, localSteps, delayRounds }: LookaheadConditions): number {
  return Math.min(n, Math.max(Math.sqrt(n), n / 4, (n * Math.sqrt(localSteps * delayRounds)) / 8));
}
