import type { UnprunedIndices } from '../../src/compute/vectors.ts';
import { addScaled, lookAhead } from '../../src/compute/vectors.ts';
import { addInUnits, type Delta } from '../../src/sum/delta.ts';
import type { Replica } from './replica.ts';
import type { StepHistory } from './step-history.ts';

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

/** The local steps of a round, and the size of its update in bits per parameter. */
export interface RoundShape {
  readonly localSteps: number;
  readonly rate?: number | undefined;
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
  /** Called after the steps of a round, before its update is selected. */
  endRound?(members: number, round: RoundShape): void;
  /** Set if the lookahead extrapolates the steps. Pass each received update to its `received` method. */
  readonly history?: StepHistory;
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
 * Returns the factor c in `c * residual`. It errs on the high side: too small a factor ruins training, while too large
 * a factor costs only a few tenths of a point of accuracy. See docs/algorithm.md.
 */
export function residualFactor({ members: n, localSteps, delayRounds }: LookaheadConditions): number {
  return Math.min(n, Math.max(Math.sqrt(n), n / 4, (n * Math.sqrt(localSteps * delayRounds)) / 8));
}
