import { empty, type Matrix, sumOf } from '../../../src/kernels/matrices.ts';
import type { Placed } from '../../../src/sum/tensor-layout.ts';
import { lerp } from '../../../src/support/lerp.ts';
import type { SyncedTensor } from '../../accumulator/synced-tensor.ts';
import { type Block, type MatrixView, matrixViewOf } from './blocks.ts';
import type { DominantPartOptions } from './dominant-part.ts';
import { type BlockKind, type Factors, factorsOf, GAIN, LINEAR_PEERS, rowFactorsOf, withEdit } from './factors.ts';
import type { Response } from './measured-gain.ts';
import { type RowFigures, type RowShares, RowSharing, type SwarmCounts } from './row-sharing.ts';
import { Similarity } from './similarity.ts';
import { createTensorState, rowRecord, type TensorState } from './tensor-state.ts';

/** With non-IID shards, a replica starts each pass at `shared weights - CENTERING * its last change`. */
const CENTERING = 0.5;
/** Steps count as independent if the mean commonness of their rows, times one minus their correlation, exceeds this. */
const INDEPENDENCE = 0.8;

export interface SyncConditions extends SwarmCounts {
  /** See `fairWeight`. */
  readonly weight: number;
  /** See `effectivePeers`. */
  readonly effectivePeers: number;
  /** The planned bits per entry of an update. */
  readonly rate: number;
  /** See `Fairness.oscillation`. */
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

/** What is known about the change in a block of the loop's weights. */
export interface SyncedBlock extends Block, RowFigures {
  /** Whether the change may be an edit of the weights, such as `load_state_dict`, that all peers have made. */
  readonly isEdit: boolean;
  /** Whether the residual holds an edit that has not been published in full. */
  readonly holdsEdit: boolean;
}

/** What the rule decides for a block before the dominant part of its change is known. */
export interface BlockPlan extends RowShares {
  readonly factors: Factors;
  /** The energy that the last update has left in the block's residual. */
  readonly left: number;
  /** How to find the dominant part. Null if the whole change counts as dominant. */
  readonly split: Omit<DominantPartOptions, 'gradient'> | null;
}

/**
 * Returns the three coefficients for each row of
 * `residual = decay * residual + gain * (change - dominant) + dominantGain * dominant`.
 */
function coefficientsOf(
  { energies }: RowFigures,
  rowFactors: (row: number) => { decay: number; gain: number; dominantGain?: number },
): Matrix {
  const coefficients = empty(energies.length, 3);
  for (let row = 0, at = 0; row < energies.length; row++) {
    const { decay, gain, dominantGain = gain } = rowFactors(row);
    coefficients.values[at++] = decay;
    coefficients.values[at++] = gain;
    coefficients.values[at++] = dominantGain - gain;
  }
  return coefficients;
}

/**
 * The decisions of the learning rule for one tensor. The rule sums the peers' steps, but averages the dominant part of
 * those steps; see docs/concepts/exchange.md. Figures per row go in and factors come out, which `accumulateJob` applies.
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

  /** Begins a sync of a block. `left` is the energy in its residual. */
  plan(block: SyncedBlock, left: number, conditions: SyncConditions): BlockPlan {
    const { effectivePeers: peers, rate } = conditions;
    const rowShares = this.#measureRows(block, conditions);
    const kind = this.#kindOf(block, conditions);
    const swarm = { ...conditions, peers, gain: this.gain, published: this.#publishedOf(block, left, rate) };
    const factors = withEdit(factorsOf(kind, swarm), block);
    if (kind === 'table' || kind === 'vector') return { ...rowShares, factors, left, split: null };
    const { pooled: factor, rows, measures } = this.state;
    const pooled = peers > LINEAR_PEERS && factor.length > 0 && block.energies.length < rows ? { factor, rows } : null;
    return { ...rowShares, factors, left, split: { knee: factors.knee, pooled, seed: measures.syncs++ } };
  }

  /** Compares a change and its dominant part with the received updates. It reads only the sampled entries. */
  observe(block: Block, { factors }: BlockPlan, peers: number, change: Float32Array, dominant: Float32Array): void {
    const contributionAt = (at: number) => factors.gain * (change[at]! - dominant[at]!) + (1 / peers) * dominant[at]!;
    if (dominant !== change) this.similarity.addResponse(this.response, block, (at) => contributionAt(at) / this.#unit);
    this.similarity.measureCorrelation(block, change, dominant);
  }

  /** Returns the coefficients with which the change is added to the residual, and updates the lookahead. */
  residualFactors(block: SyncedBlock, { peers, shares, factors, left }: BlockPlan, conditions: SyncConditions): Matrix {
    const { members } = conditions;
    const { measures } = this.state;
    const correlation = block.isEdit || conditions.isStalled || this.view.isVector ? 1 : measures.correlation;
    const similarity = Math.max(correlation, measures.spike);
    // The lookahead applies to the whole residual, so it moves only by the fraction that this change adds to it.
    const added = sumOf(block.energies) / lerp(1, members, correlation) ** 2;
    const freshness = added / (added + left) || 0;
    const lookaheads = this.lookahead.subarray(block.firstRow);
    const mayDecay = factors.decay < 1 && !block.isEdit && !this.view.isVector;
    const independence = commonnessOf(sumOf(shares) / shares.length, members) * (1 - measures.correlation);
    measures.isIndependent = mayDecay && conditions.conflict === 0 && independence > INDEPENDENCE;
    return coefficientsOf(block, (row) => {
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
  }

  /** Records the energy in each row of a block's new residual. */
  offer({ columns, firstRow }: Block, energies: Float32Array): void {
    if (columns === this.view.columns) this.#offered.set(energies, firstRow);
  }

  /**
   * Returns the coefficients of the shift on the change and its dominant part, or null if there is no shift. The shift
   * is subtracted from the loop's next weights, and has two terms:
   * - With non-IID shards, a multiple of `change` moves the replica back, so that the next pass is centered on the
   *   shared weights.
   * - While updates are in flight, a negative multiple of `dominant` moves the replica ahead by their expected effect.
   */
  shiftFactors(block: SyncedBlock, { shares }: BlockPlan, conditions: SyncConditions): Matrix | null {
    const { members, conflict, oscillation, inFlight } = conditions;
    const { isTable, spike } = this.state.measures;
    if ((oscillation === 0 && inFlight === 0) || block.isEdit || isTable || members === 1) return null;
    return coefficientsOf(block, (row) => ({
      decay: CENTERING * oscillation * (1 - spike) * commonnessOf(shares[row]!, members),
      gain: -inFlight * (1 - conflict) * (1 - spike) * (1 - shares[row]!),
    }));
  }

  /**
   * In the last sync of a run, the residual becomes this peer's share of `replica - shared weights`. A row that all
   * peers train thus ends as the mean of the replicas, and a row that only this peer trains keeps its whole change.
   * Returns the coefficients for that, and each row's share.
   */
  finalFactors(block: SyncedBlock, conditions: SyncConditions): { factors: Matrix; shares: Float32Array } {
    const { members, finalOthers } = conditions;
    const { firstRow, holdsEdit } = block;
    const { shares } = this.#measureRows(block, conditions);
    const shareAmong = (peers: number) => 1 / (1 + (finalOthers! * (peers - 1)) / Math.max(1, members - 1));
    const factors = coefficientsOf(block, (row) => {
      const [peers, lookahead] = [1 / shares[row]!, this.lookahead[firstRow + row]!];
      shares[row] = shareAmong(peers);
      // Divide the old residual among at least `lookahead` peers, even if no other peer seems to train the row now. A
      // lookahead above 1 means that this residual also represents the residuals of other peers.
      return { decay: holdsEdit ? 1 : shareAmong(Math.max(peers, lookahead)) * lookahead, gain: shares[row]! };
    });
    return { factors, shares };
  }

  /**
   * Returns the coefficients that set the residual to `replica - shared weights`, for a peer that trains on its own.
   * The latest change is multiplied by `ofSteps`, unless that change is an edit.
   */
  soloFactors(block: SyncedBlock, ofSteps: number): Matrix {
    const lookahead = this.lookahead.subarray(block.firstRow, block.firstRow + block.energies.length);
    const factors = coefficientsOf(block, (row) => ({ decay: lookahead[row]!, gain: block.isEdit ? 1 : ofSteps }));
    lookahead.fill(1);
    return factors;
  }

  #measureRows(block: SyncedBlock, conditions: SyncConditions): RowShares {
    // A part of a row is too small to compare with earlier changes.
    if (block.columns === this.view.columns)
      this.similarity.measureSpike(sumOf(block.energies) / (block.high - block.low));
    return this.sharing.measure(block, conditions);
  }

  #kindOf({ energies, isEdit }: SyncedBlock, { members }: SyncConditions): BlockKind {
    if (this.state.measures.isTable) return 'table';
    if (isEdit || this.view.isVector || energies.length === 1 || members === 1) return 'vector';
    return this.gradient === null ? 'matrix' : 'muon';
  }

  /** Returns the formula's `p`. It is at least `1 - exp(-rate)`, because the last update may have been skipped. */
  #publishedOf({ firstRow, energies }: SyncedBlock, left: number, rate: number): number {
    const unpublished = left / sumOf(this.#offered.subarray(firstRow, firstRow + energies.length));
    return Number.isFinite(unpublished) && rate > 0 ? 1 - Math.min(unpublished, Math.exp(-rate)) : 1;
  }
}

/** Maps a row's share to 0 if only this peer trains the row (`share` is 1), and to 1 if all peers do. */
function commonnessOf(share: number, members: number): number {
  return members === 1 ? 0 : (1 - share) / (1 - 1 / members);
}
