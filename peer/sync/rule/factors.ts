import { lerp } from '../../../src/support/lerp.ts';

/** The largest swarm that scales linearly: each peer adds as much to the shared sum as a single peer would. */
export const LINEAR_PEERS = 4;
/**
 * The highest gain. It is above 1 to make up for the change in the weak directions that leaks into the dominant part,
 * where it is averaged instead of summed.
 */
export const GAIN = 1.3;
/** The constant 3 in `knee = 3 / (n * p)`. `MUON_KNEE` replaces it for Muon. */
const KNEE = 3;
const MUON_KNEE = 0.6;
const DECAY = 0.95;
const LOOKAHEAD = 0.5;

/** The factors of the formula in docs/concepts/exchange.md, for a row that all peers train. */
export interface Factors {
  /** The fraction of the residual that a sync keeps. */
  readonly decay: number;
  /** The factor on the part of the change that is not dominant. */
  readonly gain: number;
  /** The factor on the dominant part, as a multiple of `1 / n`. */
  readonly dominantGain: number;
  /** A direction counts as half dominant if its energy is this multiple of the mean energy. */
  readonly knee: number;
  /** The multiple of the residual that the replica adds to the shared weights. */
  readonly lookahead: number;
  /** Scales the whole change. See `fairWeight`. */
  readonly weight: number;
  /** The fraction by which the lookahead is reduced, from 0 to 1. */
  readonly hiding: number;
  /** The fraction of the non-dominant change that is treated as dominant too, from 0 to 1. */
  readonly dominance: number;
}

/** The properties of the swarm that the factors depend on. */
export interface Swarm {
  /** The formula's `n`. In a swarm of more than four, slow peers count as less than one. See `effectivePeers`. */
  readonly peers: number;
  /** See `MeasuredGain`. */
  readonly gain: number;
  /** The formula's `1 / p`: the number of updates that it would take to publish the residual. */
  readonly backlog: number;
  readonly weight: number;
  /** See `LoopFairness.conflict` and `LoopFairness.swing`. Both are 0 for IID shards. */
  readonly conflict: number;
  readonly swing: number;
}

/**
 * Selects which case of the learning rule applies. A `table` is a sparsely trained matrix, such as an embedding. A
 * block without singular directions, such as a single row, counts as a `vector`.
 */
export type BlockKind = 'matrix' | 'muon' | 'table' | 'vector';

/** Returns the factors for a block. The cases are explained in README.md. */
export function factorsOf(kind: BlockKind, swarm: Swarm): Factors {
  switch (kind) {
    case 'matrix':
      return withNonIidShards(ofMatrix(swarm), swarm);
    case 'muon':
      return withNonIidShards(ofMuon(swarm), swarm);
    case 'table':
      return ofTable(swarm);
    case 'vector':
      return ofVector(swarm);
  }
}

/**
 * Adjusts the factors for an edit of the weights. An edit has to reach the shared sum exactly once, so it is not scaled
 * by `weight` and does not decay.
 */
export function withEdit(factors: Factors, { isEdit, holdsEdit }: { isEdit: boolean; holdsEdit: boolean }): Factors {
  if (!isEdit && !holdsEdit) return factors;
  return { ...factors, hiding: 0, weight: isEdit ? 1 : factors.weight, decay: holdsEdit ? 1 : factors.decay };
}

/**
 * Returns `sqrt(n / 4)`, or 1 for up to four peers. The lookahead is multiplied by this factor, and the initial gain is
 * divided by it.
 */
export function crowdingOf(peers: number): number {
  return Math.sqrt(Math.max(1, peers / LINEAR_PEERS));
}

function ofMatrix(swarm: Swarm): Factors {
  const { peers, gain, weight } = swarm;
  return {
    decay: DECAY,
    gain,
    dominantGain: 1,
    knee: KNEE / (Math.min(peers, LINEAR_PEERS) / sparsityOf(swarm)),
    lookahead: LOOKAHEAD * crowdingOf(peers),
    weight,
    hiding: 0,
    dominance: 0,
  };
}

/**
 * Returns the factors for Muon, which damp more directions than `ofMatrix` does. Muon's steps are as long in the
 * gradient's weak directions as in its strong directions.
 */
function ofMuon(swarm: Swarm): Factors {
  const matrix = ofMatrix(swarm);
  const dominantGain = Math.sqrt(sparsityOf(swarm));
  return { ...matrix, gain: matrix.gain / GAIN, knee: MUON_KNEE / swarm.peers, dominantGain };
}

/**
 * Returns the factors for a sparse table. The replica includes its whole residual (`lookahead` is 1), and the residual
 * does not decay. A rarely trained row's change must not be lost, because no other peer would learn it again.
 */
function ofTable(swarm: Swarm): Factors {
  const dominantGain = Math.sqrt(sparsityOf(swarm));
  return { ...ofVector(swarm), decay: 1, lookahead: 1, hiding: 0, dominantGain };
}

/**
 * Returns the factors for a vector. Its whole change counts as dominant, and is therefore averaged. All peers are
 * assumed to have the same residual for a vector (a `consensus` of 1), so `rowFactorsOf` does not decay that residual.
 */
function ofVector(swarm: Swarm): Factors {
  return { ...withNonIidShards(ofMatrix(swarm), swarm), gain: 1, dominantGain: 1, lookahead: LOOKAHEAD };
}

/**
 * Adjusts the factors for non-IID shards. As the conflict rises, the gain goes to 1 and the lookahead goes to 0. A
 * lookahead would let each replica fit its own shard, independently of the shared model.
 */
function withNonIidShards(factors: Factors, swarm: Swarm): Factors {
  const { conflict, swing } = swarm;
  return {
    ...factors,
    gain: lerp(factors.gain, 1, conflict),
    dominantGain: lerp(factors.dominantGain, Math.sqrt(sparsityOf(swarm)), conflict),
    hiding: conflict,
    dominance: conflict - swing,
  };
}

/**
 * Returns a factor of at least 1 that grows as updates get sparser. The rule weakens its damping by this factor,
 * because sparse updates already damp the sum.
 */
function sparsityOf({ peers, backlog }: Swarm): number {
  return Math.max(1, backlog * Math.min(1, LINEAR_PEERS / peers));
}
