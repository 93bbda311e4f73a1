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
  /** From 0 for IID shards to 1. See `Fairness.conflict`. */
  readonly conflict: number;
}

export interface Swarm extends Pick<Factors, 'gain' | 'weight' | 'conflict'> {
  /** The formula's `n`. See `effectivePeers`. */
  readonly peers: number;
  /** The formula's `p`: the fraction of the residual's energy that the last update published. */
  readonly published: number;
}

/** A `table` is a sparsely trained matrix, such as an embedding. A block without singular directions is a `vector`. */
export type BlockKind = 'matrix' | 'muon' | 'table' | 'vector';

export function factorsOf(kind: BlockKind, { peers, published, gain, weight, conflict }: Swarm): Factors {
  // A sparse update already damps the sum, so the rule damps less as `p` falls. The updates of many peers add up.
  const p = Math.min(1, published * Math.max(1, peers / LINEAR_PEERS));
  const knee = KNEE / (Math.min(peers, LINEAR_PEERS) * p);
  const undamped = 1 / Math.sqrt(p);
  const vector = { decay: DECAY, gain: 1, dominantGain: 1, knee, lookahead: LOOKAHEAD, weight, conflict };
  const matrix = { ...vector, lookahead: LOOKAHEAD * crowdingOf(peers) };
  switch (kind) {
    case 'vector':
      return vector;
    case 'table':
      // No other peer would learn the change of a rarely trained row again, so none of it may be lost.
      return { ...vector, decay: 1, lookahead: 1, conflict: 0 };
    case 'matrix':
      return { ...matrix, gain: lerp(gain, 1, conflict), dominantGain: lerp(1, undamped, conflict) };
    case 'muon':
      // Muon's steps are as long in the gradient's weak directions as in its strong ones, so more of them are damped.
      return { ...matrix, gain: lerp(gain / GAIN, 1, conflict), dominantGain: undamped, knee: MUON_KNEE / peers };
  }
}

/** An edit of the weights has to reach the shared sum exactly once, so it is not weighted and does not decay. */
export function withEdit(factors: Factors, { isEdit, holdsEdit }: { isEdit: boolean; holdsEdit: boolean }): Factors {
  if (!isEdit && !holdsEdit) return factors;
  return { ...factors, conflict: 0, weight: isEdit ? 1 : factors.weight, decay: holdsEdit ? 1 : factors.decay };
}

/** Returns `sqrt(n / 4)`, or 1 for up to four peers. It multiplies the lookahead, and divides the initial gain. */
export function crowdingOf(peers: number): number {
  return Math.sqrt(Math.max(1, peers / LINEAR_PEERS));
}

export interface Row {
  /** The number of peers that train the row. */
  readonly peers: number;
  /** Replaces the formula's `1 / n`. It is 1 for a private row, which no other peer trains. */
  readonly share: number;
  /** 0 for a private row, and 1 for a row that all peers train. */
  readonly commonness: number;
  /** From 0 for independent steps, which are summed, to 1 for identical changes, which are averaged. */
  readonly similarity: number;
  /** Whether the row's change is only weight decay, which all peers apply alike. */
  readonly isWeightDecay: boolean;
}

/** Adapts a block's factors to one row. A private row is neither damped nor decayed. */
export function rowFactorsOf(block: Factors, row: Row): Pick<Factors, 'decay' | 'gain' | 'dominantGain' | 'lookahead'> {
  const { share, commonness, similarity } = row;
  const divisor = lerp(1 / lerp(1, block.gain, commonness), row.peers, similarity);
  const gain = row.isWeightDecay ? share : Math.max(share, 1 / divisor);
  // If all peers have the same residual, the replica adds its own once for each of them.
  const lookahead = lerp(lerp(1, block.lookahead, commonness), 1 / (block.weight * share), similarity);
  return {
    decay: lerp(1, block.decay, commonness * (1 - similarity)),
    gain: block.weight * gain,
    dominantGain: block.weight * Math.min(gain, block.dominantGain * share),
    // With non-IID shards, a lookahead would let each replica fit its own shard, independently of the shared model.
    lookahead: lookahead * (1 - block.conflict * Math.min(1, 2 * commonness)),
  };
}
