import { lerp } from '../../../src/support/lerp.ts';

/** Up to this many peers, each one adds as much to the sum as the first. */
export const LINEAR_PEERS = 4;
/** The highest gain. It is above 1 because the dominant part also absorbs some of the weak directions. */
export const GAIN = 1.3;
/** The 3 in the formula's `knee`, and its replacement for Muon. */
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
  /** Half of a direction counts as dominant if its energy is this multiple of the mean energy. */
  readonly knee: number;
  /** The multiple of the residual that the replica adds to the shared weights. */
  readonly lookahead: number;
  /** Scales the whole change. See `fairWeight`. */
  readonly weight: number;
  /** Removes this fraction of the lookahead, from 0 to 1. */
  readonly hiding: number;
  /** Treats this fraction of the remaining change as dominant too, from 0 to 1. */
  readonly dominance: number;
}

/** The state of the swarm, as far as the factors depend on it. */
export interface Swarm {
  /** The formula's `n`. Slow peers count less; see `effectivePeers`. */
  readonly peers: number;
  /** See `MeasuredGain`. */
  readonly gain: number;
  /** The formula's `1 / p`: the number of updates that it would take to publish the residual. */
  readonly backlog: number;
  readonly weight: number;
  /** See `SyncConditions` for these two, which are 0 for IID shards. */
  readonly conflict: number;
  readonly swing: number;
}

/** Selects the case of the rule. A block without singular directions, such as a single row, counts as a vector. */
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

/** An edit of the weights has to reach the shared sum exactly once, so it is not weighted and does not decay. */
export function withEdit(factors: Factors, { isEdit, holdsEdit }: { isEdit: boolean; holdsEdit: boolean }): Factors {
  if (!isEdit && !holdsEdit) return factors;
  return { ...factors, hiding: 0, weight: isEdit ? 1 : factors.weight, decay: holdsEdit ? 1 : factors.decay };
}

/** Returns `sqrt(n / 4)`, and 1 for up to four peers. A larger swarm's lookahead is this much higher, and its first gain lower. */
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

/** Muon's steps are as long in the gradient's weak directions as in its strong ones, so more of them are damped. */
function ofMuon(swarm: Swarm): Factors {
  const matrix = ofMatrix(swarm);
  const dominantGain = Math.sqrt(sparsityOf(swarm));
  return { ...matrix, gain: matrix.gain / GAIN, knee: MUON_KNEE / swarm.peers, dominantGain };
}

/** No other peer would learn a rarely trained row again, so the replica keeps its whole residual, without decay. */
function ofTable(swarm: Swarm): Factors {
  const dominantGain = Math.sqrt(sparsityOf(swarm));
  return { ...ofVector(swarm), decay: 1, lookahead: 1, hiding: 0, dominantGain };
}

/** The whole change of a vector is dominant, so it is averaged. It does not decay, because it counts as full consensus. */
function ofVector(swarm: Swarm): Factors {
  return { ...withNonIidShards(ofMatrix(swarm), swarm), gain: 1, dominantGain: 1, lookahead: LOOKAHEAD };
}

/** With non-IID shards, a lookahead would let each replica fit its own shard, independently of the shared model. */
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

/** Sparse updates already damp the sum. Returns the factor by which the rule's own damping is weakened for that. */
function sparsityOf({ peers, backlog }: Swarm): number {
  return Math.max(1, backlog * Math.min(1, LINEAR_PEERS / peers));
}
