import { lerp } from '../../../src/support/lerp.ts';
import type { StepScaling } from '../../replica/step-scaling.ts';

/** Up to this many peers, each one adds as much to the sum as the first. */
export const LINEAR_PEERS = 4;
/** The knee falls with the number of peers, up to this many. */
const MAX_DAMPED_PEERS = 16;
/** The gain is halved if the peers beyond `LINEAR_PEERS` together take this many steps in a pass. */
const HALVING_STEPS = { adaptive: 330, linear: 2000 };
/** The gain is above 1 because the dominant part also absorbs some of the weak directions. */
const GAIN = 1.3;
const KNEE = 3;
const MUON_KNEE = 0.6;
const DECAY = 0.95;
const LOOKAHEAD = 0.5;
/** The lookahead grows with this power of the number of peers. */
const LOOKAHEAD_POWER = 0.6;

/** The factors of the formula in docs/algorithm.md, for a row that all peers train. */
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
  /** A large swarm adds this to the lookahead, so that its replicas do not learn their unpublished steps again. */
  readonly extraLookahead: number;
  /** Scales the whole change. See `fairWeight`. */
  readonly weight: number;
  /** Removes this fraction of the lookahead, from 0 to 1. */
  readonly hiding: number;
  /** Treats this fraction of the remaining change as dominant too, from 0 to 1. */
  readonly dominance: number;
}

/** The state of the swarm, as far as the factors depend on it. */
export interface Swarm {
  /** The formula's `n`. See `effectivePeers`. */
  readonly peers: number;
  /** The number of steps since the block's last sync. */
  readonly steps: number;
  /** The formula's `1 / p`: the number of updates that it would take to publish the residual. */
  readonly backlog: number;
  readonly weight: number;
  readonly scaling: StepScaling;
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

function ofMatrix(swarm: Swarm): Factors {
  const { peers, steps, scaling, weight } = swarm;
  const staleness = (Math.max(0, peers - LINEAR_PEERS) * steps) / HALVING_STEPS[scaling];
  // With very long passes, the sum equals that of `LINEAR_PEERS` peers, and more peers only reduce its noise.
  const most = Math.max(1, peers / LINEAR_PEERS);
  const growth = Math.min(most, 1 + staleness) * (dampedPeers(swarm) / LINEAR_PEERS) ** LOOKAHEAD_POWER;
  return {
    decay: DECAY,
    gain: GAIN / Math.min(most, 1 + staleness ** 2),
    dominantGain: 1,
    knee: KNEE / (dampedPeers(swarm) / sparsityOf(swarm)),
    lookahead: LOOKAHEAD,
    extraLookahead: LOOKAHEAD * Math.max(0, growth - 1),
    weight,
    hiding: 0,
    dominance: 0,
  };
}

/** Muon's steps are as long in the gradient's weak directions as in its strong ones, so more of them are damped. */
function ofMuon(swarm: Swarm): Factors {
  const matrix = ofMatrix(swarm);
  const dominantGain = Math.sqrt(sparsityOf(swarm));
  return { ...matrix, gain: matrix.gain / GAIN, knee: MUON_KNEE / dampedPeers(swarm), dominantGain };
}

/** No other peer would learn a rarely trained row again, so the replica keeps its whole residual, without decay. */
function ofTable(swarm: Swarm): Factors {
  const dominantGain = Math.sqrt(sparsityOf(swarm));
  return { ...ofVector(swarm), decay: 1, lookahead: 1, hiding: 0, dominantGain };
}

/** The whole change of a vector is dominant, so it is averaged. */
function ofVector(swarm: Swarm): Factors {
  return { ...withNonIidShards(ofMatrix(swarm), swarm), gain: 1, dominantGain: 1, extraLookahead: 0 };
}

/** With non-IID shards, a lookahead would let each replica fit its own shard, independently of the shared model. */
function withNonIidShards(factors: Factors, swarm: Swarm): Factors {
  const { conflict, swing } = swarm;
  return {
    ...factors,
    gain: lerp(factors.gain, 1, conflict),
    dominantGain: lerp(factors.dominantGain, Math.sqrt(sparsityOf(swarm)), conflict),
    extraLookahead: factors.extraLookahead * (1 - conflict),
    hiding: conflict,
    dominance: conflict - swing,
  };
}

function dampedPeers({ peers }: Swarm): number {
  return Math.min(peers, MAX_DAMPED_PEERS);
}

/** Sparse updates already damp the sum. Returns the factor by which the rule's own damping is weakened for that. */
function sparsityOf(swarm: Swarm): number {
  return Math.max(1, swarm.backlog * Math.min(1, LINEAR_PEERS / dampedPeers(swarm)));
}
