/** The factor on what is not dominant. A change's own top directions take some of that with them, unlike a gradient's. */
const FLAT_GAIN = 1.3;
/** The residual of a matrix keeps this fraction with each sync, so that old noise is forgotten. */
const DECAY = 0.95;
/** The multiple of that residual which a replica adds to the shared weights. */
const LOOKAHEAD = 0.5;

/** Where a block's dominant directions come from. Those of a table are its rows. With `none`, all directions are dominant. */
export type Directions = 'change' | 'gradient' | 'rows' | 'none';

/** What the rows of a block have in common in one sync. `SyncConditions` and `Agreement` describe most of it. */
export interface BlockState {
  readonly directions: Directions;
  readonly members: number;
  readonly weight: number;
  /** By how much the sum of a large swarm is reduced. */
  readonly crowding: number;
  /** How many updates the residual's energy would fill, scaled down in a large swarm. */
  readonly backlog: number;
  readonly agreement: number;
  readonly consensus: number;
  readonly surge: number;
  readonly conflict: number;
  readonly swing: number;
  readonly isEdit: boolean;
  readonly holdsEdit: boolean;
}

/**
 * The scalar part of the rule. A row's `share` is 1 / n if all n peers train it, and 1 if it is private. For ordinary steps
 * on mixed shards, the factors are the three constants above and that share.
 */
export class RowFactors {
  readonly #state: BlockState;
  readonly #flatGain: number;
  readonly #backlogGain: number;

  constructor(state: BlockState) {
    const { directions, crowding, backlog, conflict } = state;
    this.#state = state;
    this.#flatGain = { change: FLAT_GAIN / crowding, gradient: 1 / crowding, rows: 1, none: 1 }[directions];
    // A sparse update is a damping too. Where a higher knee cannot make up for it, a gain does.
    this.#backlogGain = lerp(1, Math.sqrt(backlog), { change: conflict, gradient: 1, rows: 1, none: 0 }[directions]);
  }

  /** Returns the multiple of the residual that the replica should add to the shared weights. */
  lookahead(share: number): number {
    const { weight, agreement, consensus, conflict, isEdit, holdsEdit } = this.#state;
    const common = this.commonness(share);
    const forMixedShards = lerp(lerp(1, LOOKAHEAD, common), 1 / (weight * share), Math.max(agreement, consensus));
    return isEdit || holdsEdit ? forMixedShards : forMixedShards * (1 - conflict * Math.min(1, 2 * common));
  }

  /** Returns the fraction of the residual that is kept. */
  decay(share: number, lookahead: number): number {
    return this.#state.holdsEdit || lookahead > 1 ? 1 : lerp(1, DECAY, this.commonness(share));
  }

  /** Returns the largest factor on a change. It goes from a sum to a mean as the row's `peers` make the same change. */
  limit(share: number, peers: number, lookahead: number): number {
    const { agreement, surge, conflict } = this.#state;
    const gain = lerp(1, this.#flatGain, this.commonness(share) * (1 - conflict));
    // Dividing by the lookahead keeps a replica from seeing more than its own steps.
    return Math.max(share, 1 / Math.max(lookahead, lerp(1 / gain, peers, Math.max(agreement, surge))));
  }

  /** Returns the factor on the dominant part. */
  dominant(share: number, limit: number): number {
    return Math.min(limit, this.#backlogGain * share);
  }

  /** Returns the factor on the rest. */
  flat(share: number, limit: number): number {
    return lerp(limit, this.dominant(share, limit), this.#state.conflict - this.#state.swing);
  }

  /** Returns how far other peers learn a row too, from 0 to 1. Only then may it be hidden from the replica, or forgotten. */
  commonness(share: number): number {
    const { directions, members } = this.#state;
    return directions === 'rows' || members === 1 ? 0 : (1 - share) / (1 - 1 / members);
  }
}

export function lerp(from: number, to: number, fraction: number): number {
  return from + fraction * (to - from);
}
