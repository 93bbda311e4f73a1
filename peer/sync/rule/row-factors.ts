import { lerp } from '../../../src/support/lerp.ts';
import { crowdingOf, type Factors } from './factors.ts';

/** What is known about one row of a block. */
export interface Row {
  /** The number of peers that train the row. */
  readonly peers: number;
  /** Replaces the formula's `1 / n`. It is 1 for a private row, which no other peer trains. */
  readonly share: number;
  /** 0 for a private row, and 1 for a row that all peers train. */
  readonly commonness: number;
  /** The lookahead that the row was given at its last sync. */
  readonly lookahead: number;
  /** Whether the row's change is only weight decay, which all peers apply alike. */
  readonly isWeightDecay: boolean;
}

/** How similar the peers' changes to a block are. Each value is between 0 and 1. See `Agreement`. */
export interface Similarity {
  /** At 1, all peers have made the same change, so it is averaged instead of summed. */
  readonly averaging: number;
  /** At 1, all peers have the same residual, so the replica adds `n` times its own residual to the shared weights. */
  readonly consensus: number;
  /**
   * The fraction of the new residual's energy that comes from the latest change. The lookahead moves by this fraction
   * of the way toward its new value.
   */
  readonly renewal: number;
}

export type RowFactors = Pick<Factors, 'decay' | 'gain' | 'dominantGain' | 'lookahead'>;

/**
 * Adapts a block's factors to one row. A row that all peers train with independent steps uses the block's factors, with
 * `dominantGain` divided by `n`. A row that only this peer trains is neither damped nor decayed. In both cases, the
 * gains are multiplied by `block.weight`.
 */
export function rowFactorsOf(block: Factors, similarity: Similarity, row: Row): RowFactors {
  const lookahead = lookaheadOf(block, similarity, row);
  // `copies` is the number of peers whose residuals this peer's residual represents. If it exceeds 1, the row's change
  // must be averaged, and its residual must not decay.
  const copies = lookahead / lerp(crowdingOf(row.peers), 1, similarity.consensus);
  const gain = row.isWeightDecay ? row.share : gainOf(block, similarity, row, copies);
  const dominantGain = Math.min(gain, block.dominantGain * row.share);
  return {
    decay: copies > 1 ? 1 : lerp(1, block.decay, row.commonness),
    gain: block.weight * lerp(gain, dominantGain, block.dominance),
    dominantGain: block.weight * dominantGain,
    lookahead,
  };
}

function lookaheadOf(block: Factors, { consensus, renewal }: Similarity, row: Row): number {
  const ordinary = lerp(1, block.lookahead, row.commonness);
  const ofAllPeers = 1 / (block.weight * row.share);
  const visible = 1 - block.hiding * Math.min(1, 2 * row.commonness);
  return lerp(row.lookahead, lerp(ordinary, ofAllPeers, consensus) * visible, renewal);
}

function gainOf(block: Factors, { averaging }: Similarity, row: Row, copies: number): number {
  const ordinary = lerp(1, block.gain, row.commonness);
  const divisor = Math.max(copies, lerp(1 / ordinary, row.peers, averaging));
  return Math.max(row.share, 1 / divisor);
}
