import {
  combineRows,
  type Difference,
  empty,
  energyOf,
  type Matrix,
  matrixOf,
  sumOf,
} from '../../../src/kernels/matrices.ts';
import type { Placed } from '../../../src/sum/tensor-layout.ts';
import { lerp } from '../../../src/support/lerp.ts';
import type { SyncedTensor } from '../synced-tensor.ts';
import { type Block, type MatrixView, matrixViewOf } from './blocks.ts';
import { dominantPart } from './dominant-part.ts';
import { type BlockKind, factorsOf, GAIN, LINEAR_PEERS, rowFactorsOf, withEdit } from './factors.ts';
import type { Response } from './measured-gain.ts';
import { type RowShares, RowSharing, type SwarmCounts } from './row-sharing.ts';
import { Similarity } from './similarity.ts';
import { createTensorState, rowRecord, type TensorState } from './tensor-state.ts';

/** With non-IID shards, a replica starts each pass at `shared weights - CENTERING * its last change`. */
const CENTERING = 0.5;

export interface SyncConditions extends SwarmCounts {
  /** See `fairWeight`. */
  readonly weight: number;
  /** See `effectivePeers`. */
  readonly effectivePeers: number;
  /** The planned bits per entry of an update. */
  readonly rate: number;
  /** See `LoopFairness.oscillation`. */
  readonly oscillation: number;
  /**
   * The fraction of the other peers' latest updates that will arrive only after the loop has been given its next
   * weights.
   */
  readonly inFlight: number;
  /** Whether this peer cannot publish at the moment. The other peers then learn the same change on their own. */
  readonly isStalled: boolean;
  /** See `ReplicaSchedule.soloFactor`. */
  readonly soloFactor: number | null;
  /**
   * In the last sync of a run, the total weight of the other replicas in the final model, relative to the weight of
   * this replica. Otherwise null.
   */
  readonly finalOthers: number | null;
}

/** A block of the loop's weights in a sync. */
export interface SyncedBlock extends Block, Difference {
  readonly residual: Float32Array;
  /** Whether the change may be an edit of the weights, such as `load_state_dict`, that all peers have made. */
  readonly isEdit: boolean;
  /** Whether the residual holds an edit that has not been published in full. */
  readonly holdsEdit: boolean;
}

/**
 * Computes `residual = decay * residual + gain * (change - dominant) + dominantGain * dominant`, with separate factors
 * for each row. Returns the energy in each row of the result.
 */
function addDamped(
  residual: Float32Array,
  change: Matrix,
  dominant: Matrix,
  rowFactors: (row: number) => { decay: number; gain: number; dominantGain?: number },
): Float32Array {
  const coefficients = empty(change.rows, 3);
  for (let row = 0, at = 0; row < change.rows; row++) {
    const { decay, gain, dominantGain = gain } = rowFactors(row);
    coefficients.values[at++] = decay;
    coefficients.values[at++] = gain;
    coefficients.values[at++] = dominantGain - gain;
  }
  return combineRows(residual, change, dominant, coefficients);
}

/**
 * The learning rule for one tensor. It sums the peers' steps, but averages the dominant part of those steps. See
 * docs/concepts/exchange.md.
 */
export class DampedSum {
  readonly view: MatrixView;
  /** Nonzero for the rows that are not part of the current upload. */
  readonly skipped: Float32Array;
  readonly sharing: RowSharing;
  readonly similarity: Similarity;
  /** For each row, the multiple of the residual that the replica adds to the shared weights. */
  readonly lookahead: Float32Array;
  /** Rows of the gradient for the current sync. Null unless the optimizer orthogonalizes its steps, as Muon does. */
  gradient: Float32Array | null = null;
  /**
   * The `gain` in the formula of docs/concepts/exchange.md. `MeasuredGain` adapts it from the dot products that are
   * collected in `response`.
   */
  gain = GAIN;
  readonly response: Response = { along: 0, energy: 0 };
  readonly state: TensorState;
  readonly #unit: number;
  /** The energy in each row of the residual before it was last published. */
  readonly #offered: Float32Array;

  /** @param unit The fixed-point resolution of the shared sum. */
  constructor(tensor: Placed<SyncedTensor>, unit: number, state = createTensorState(tensor)) {
    this.state = state;
    this.#unit = unit;
    this.view = matrixViewOf(tensor);
    this.sharing = new RowSharing(tensor, unit, state);
    this.similarity = new Similarity(this.view, state);
    this.lookahead = rowRecord(state, 'lookahead');
    this.skipped = rowRecord(state, 'skipped');
    this.#offered = rowRecord(state, 'offered');
  }

  /** Adds a change to the residual, and updates the lookahead. Returns the shift, if there is one. See `#shiftOf`. */
  accumulate(block: SyncedBlock, conditions: SyncConditions): Matrix | null {
    const { members, effectivePeers } = conditions;
    const { peers, shares } = this.#measureRows(block, conditions);
    const kind = this.#kindOf(block, conditions);
    const left = energyOf({ values: block.residual, columns: block.columns });
    const published = this.#publishedOf(block, left, conditions.rate);
    const swarm = { ...conditions, peers: effectivePeers, gain: this.gain, published };
    const factors = withEdit(factorsOf(kind, swarm), block);
    const isLargeSwarm = effectivePeers > LINEAR_PEERS;
    const dominant = this.#dominantPartOf(block, kind, factors.knee, isLargeSwarm);
    if (dominant !== block.change && isLargeSwarm)
      this.#measureResponse(block, dominant, factors.gain, 1 / effectivePeers);
    this.similarity.measureCorrelation(block, block.change.values, dominant.values);
    const { measures } = this.state;
    const correlation = block.isEdit || conditions.isStalled || this.view.isVector ? 1 : measures.correlation;
    const similarity = Math.max(correlation, measures.spike);
    // The lookahead applies to the whole residual, so it moves only by the fraction that this change adds to it.
    const added = sumOf(block.energies) / lerp(1, members, correlation) ** 2;
    const freshness = added / (added + left) || 0;
    const lookaheads = this.lookahead.subarray(block.firstRow);
    const offered = addDamped(block.residual, block.change, dominant, (row) => {
      const rowFactors = rowFactorsOf(factors, {
        peers: peers[row]!,
        share: shares[row]!,
        commonness: commonnessOf(shares[row]!, members),
        similarity,
        isWeightDecay: this.sharing.hasDecayed(block, row),
      });
      lookaheads[row] = lerp(lookaheads[row]!, rowFactors.lookahead, freshness);
      return rowFactors;
    });
    if (block.columns === this.view.columns) this.#offered.set(offered, block.firstRow);
    return this.#shiftOf(block, conditions, dominant, shares);
  }

  /**
   * Handles the last sync of a run: sets the residual to this peer's share of `replica - shared weights`. A row that
   * all peers train thus ends as the mean of the replicas, and a row that only this peer trains keeps its whole change.
   * Returns each row's share.
   */
  conclude(block: SyncedBlock, conditions: SyncConditions): Float32Array {
    const { members, finalOthers } = conditions;
    const { change, residual, firstRow, holdsEdit } = block;
    const { shares } = this.#measureRows(block, conditions);
    const shareAmong = (peers: number) => 1 / (1 + (finalOthers! * (peers - 1)) / Math.max(1, members - 1));
    addDamped(residual, change, change, (row) => {
      const [peers, lookahead] = [1 / shares[row]!, this.lookahead[firstRow + row]!];
      shares[row] = shareAmong(peers);
      // Divide the old residual among at least `lookahead` peers, even if no other peer seems to train the row now. A
      // lookahead above 1 means that this residual also represents the residuals of other peers.
      return { decay: holdsEdit ? 1 : shareAmong(Math.max(peers, lookahead)) * lookahead, gain: shares[row]! };
    });
    return shares;
  }

  /**
   * Sets the residual to `replica - shared weights`, for a peer that trains on its own. The latest change is multiplied
   * by `ofSteps`, unless that change is an edit.
   */
  keepAll({ change, residual, firstRow, isEdit }: SyncedBlock, ofSteps: number): void {
    const lookahead = this.lookahead.subarray(firstRow, firstRow + change.rows);
    addDamped(residual, change, change, (row) => ({ decay: lookahead[row]!, gain: isEdit ? 1 : ofSteps }));
    lookahead.fill(1);
  }

  #measureRows(block: SyncedBlock, conditions: SyncConditions): RowShares {
    // A part of a row is too small to compare with earlier changes.
    if (block.columns === this.view.columns)
      this.similarity.measureSpike(sumOf(block.energies) / block.change.values.length);
    return this.sharing.measure(block, conditions);
  }

  #kindOf({ change, isEdit }: SyncedBlock, { members }: SyncConditions): BlockKind {
    if (this.state.measures.isTable) return 'table';
    if (isEdit || this.view.isVector || change.rows === 1 || members === 1) return 'vector';
    return this.gradient === null ? 'matrix' : 'muon';
  }

  /**
   * Returns the formula's `p`. It is at least `1 - exp(-rate)`, because the last update may have been skipped.
   *
   * @param left The energy that the last update has left in the block's residual.
   */
  #publishedOf({ firstRow, change }: SyncedBlock, left: number, rate: number): number {
    const unpublished = left / sumOf(this.#offered.subarray(firstRow, firstRow + change.rows));
    return Number.isFinite(unpublished) && rate > 0 ? 1 - Math.min(unpublished, Math.exp(-rate)) : 1;
  }

  #dominantPartOf(block: SyncedBlock, kind: BlockKind, knee: number, mayPool: boolean): Matrix {
    if (kind === 'table' || kind === 'vector') return block.change;
    const gradient = this.gradient && matrixOf(this.gradient, block.columns);
    const { pooled: factor, rows, measures } = this.state;
    const pooled = mayPool && factor.length > 0 && block.change.rows < rows ? { factor, rows } : null;
    return dominantPart(block, { knee, gradient, pooled, seed: measures.syncs++ });
  }

  #measureResponse(block: SyncedBlock, { values: dominant }: Matrix, gain: number, share: number): void {
    const contributionAt = (at: number) => gain * (block.change.values[at]! - dominant[at]!) + share * dominant[at]!;
    this.similarity.addResponse(this.response, block, (at) => contributionAt(at) / this.#unit);
  }

  /**
   * Overwrites `block.change` with the shift and returns it, or returns null if there is no shift. The shift is
   * subtracted from the loop's next weights, and has two terms:
   * - With non-IID shards, a multiple of `change` moves the replica back, so that the next pass is centered on the
   *   shared weights.
   * - While updates are in flight, a negative multiple of `dominant` moves the replica ahead by their expected effect.
   */
  #shiftOf(block: SyncedBlock, conditions: SyncConditions, dominant: Matrix, shares: Float32Array): Matrix | null {
    const { members, conflict, oscillation, inFlight } = conditions;
    const { isTable, spike } = this.state.measures;
    if ((oscillation === 0 && inFlight === 0) || block.isEdit || isTable || members === 1) return null;
    addDamped(block.change.values, dominant, dominant, (row) => ({
      decay: CENTERING * oscillation * (1 - spike) * commonnessOf(shares[row]!, members),
      gain: -inFlight * (1 - conflict) * (1 - spike) * (1 - shares[row]!),
    }));
    return block.change;
  }
}

/** Maps a row's share to 0 if only this peer trains the row (`share` is 1), and to 1 if all peers do. */
function commonnessOf(share: number, members: number): number {
  return members === 1 ? 0 : (1 - share) / (1 - 1 / members);
}
