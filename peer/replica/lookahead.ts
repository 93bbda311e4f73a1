import type { Kept } from '../../src/compute/vectors.ts';
import { addScaled, lookAhead } from '../../src/compute/vectors.ts';
import { addInUnits, type Delta } from '../../src/sum/delta.ts';
import type { Replica } from './replica.ts';

/** What the choice of lookahead depends on, measured by the peer. */
export interface LookaheadConditions {
  /** Peers contributing, this one included. */
  readonly members: number;
  /** Rounds from an update's publication to its application elsewhere, at least 1. */
  readonly delayRounds: number;
  readonly localSteps: number;
  /** Total variation distance between the labels of this peer's shard and of the whole set, in [0, 1]. */
  readonly labelSkew: number;
}

/**
 * What a peer adds to S where it trains: `w = S * unit + lookahead`. Each of n peers takes the same step unseen by
 * the others, so a peer that adds only its own `residual` sees 1/n of what the swarm has in its hands and overshoots
 * (docs/algorithm.md, Lookahead).
 */
export interface Lookahead {
  /** For the report, for example `2 x residual`. */
  describe(): string;
  /** Whether momentum of what a sparse publication sends is masked. */
  readonly masksMomentum: boolean;
  beginRound(conditions: LookaheadConditions): void;
  /** After a step was entered into the replica's `residual`, by which it fell. */
  learned(step: Float32Array): void;
  /** After a delta was moved from `residual` to S. */
  published(delta: Delta): void;
  /** What is added to S, `factor` times: the replica's `residual`, or a vector of its own. */
  readonly ahead: Float32Array;
  readonly factor: number;
  /** The share of a vector of its own that the round has begun with. */
  readonly kept: number;
}

/** Writes the weights to train on over `into`, those of `kept` entries. */
export function weightsAhead(replica: Replica, lookahead: Lookahead, into: Float32Array, kept: Kept): void {
  const { sum, unit } = replica;
  for (const places of kept ?? [null]) lookAhead(into, { sum: sum.values, unit }, lookahead, places);
}

/** From this share of foreign labels on a shard counts as unlike the others. */
const SKEWED_LABELS = 0.25;
/** Up to this many peers `residual` is at least as good with like shards (docs/algorithm.md, Lookahead). */
const RESIDUAL_MEMBERS = 8;
/** Unless updates take long: with H = 4 the factor below reaches n at a delay of 16 rounds, and cannot grow. */
const RESIDUAL_DELAY_ROUNDS = 16;

/** `c * residual`: all that is not published yet, weighed up. */
export class ResidualLookahead implements Lookahead {
  readonly masksMomentum = true;
  readonly ahead: Float32Array;
  readonly kept = 1;
  readonly #fixedFactor: number | null;
  #factor = 1;

  /** @param fixedFactor c; null lets the conditions choose */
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

  learned(): void {}
  published(): void {}
}

/** `n * recent`: this peer's own late steps, less what was published, shrinking as they become old. */
export class RecentLookahead implements Lookahead {
  /** The more peers send, the more of all momentum masking would stop: 83.7 % with it and 85.4 without, of 16 peers at 4 %. */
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

  /** With a delay of one round the local phase starts at S itself. */
  beginRound({ members, delayRounds }: LookaheadConditions): void {
    this.#members = members;
    const kept = 1 - 1 / delayRounds;
    this.#kept = kept;
    const { ahead } = this;
    if (kept === 0) ahead.fill(0);
    else for (let i = 0; i < ahead.length; i++) ahead[i]! *= kept;
  }

  learned(step: Float32Array): void {
    addScaled(this.ahead, step, -1);
  }

  published(delta: Delta): void {
    addInUnits(this.ahead, delta, -this.#unit);
  }
}

/** Picks the form at the start of each round; a form newly picked starts without memory. */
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

  learned(step: Float32Array): void {
    this.#form.learned(step);
  }

  published(delta: Delta): void {
    this.#form.published(delta);
  }
}

export function createLookahead(kind: 'auto' | 'recent' | number, replica: Replica): Lookahead {
  if (kind === 'auto') return new AutoLookahead(replica);
  return kind === 'recent' ? new RecentLookahead(replica) : new ResidualLookahead(replica, kind);
}

/** The c of `c * residual`: too little is a catastrophe, too much costs a few tenths of a point (docs/algorithm.md, Lookahead). */
export function residualFactor({ members: n, localSteps, delayRounds }: LookaheadConditions): number {
  return Math.min(n, Math.max(Math.sqrt(n), n / 4, (n * Math.sqrt(localSteps * delayRounds)) / 8));
}
