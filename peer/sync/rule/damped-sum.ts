import {
  combineRows,
  type Difference,
  empty,
  energyOf,
  type Matrix,
  matrixOf,
  sumOf,
} from '../../../src/compute/simd/matrices.ts';
import type { Placed } from '../../../src/sum/tensor-layout.ts';
import { lerp } from '../../../src/support/lerp.ts';
import type { SyncedTensor } from '../synced-tensor.ts';
import { Agreement } from './agreement.ts';
import { type Block, type MatrixView, matrixViewOf } from './blocks.ts';
import { dominantPart } from './dominant-part.ts';
import { Factors, type Swarm } from './factors.ts';
import { type RowShares, RowSharing, type SwarmCounts } from './row-sharing.ts';
import type { TensorState } from './tensor-state.ts';
import { createTensorState, rowRecord } from './tensor-state.ts';

/** With non-IID shards, a replica begins a pass this fraction of its last change behind, to center on the shared weights. */
const SETBACK = 0.5;

export interface SyncConditions extends SwarmCounts, Pick<Swarm, 'weight' | 'scaling'> {
  /** See `effectivePeers`. */
  readonly effectivePeers: number;
  /** The planned bits per entry of an update. */
  readonly rate: number;
  /** This peer's steps, including those of the sync. */
  readonly takenSteps: number;
  /** See `LoopFairness.swing`. */
  readonly swing: number;
  /** The fraction of the other peers' latest changes that has been published, but will miss the next weights. */
  readonly inFlight: number;
  /** Whether updates are being held back, so that the other peers learn the same in the meantime. */
  readonly isStalled: boolean;
  /** See `ReplicaSchedule.soloFactor`. */
  readonly soloFactor: number | null;
  /** In the last sync of a run, how much the replicas of all other peers count, relative to this one. Otherwise null. */
  readonly finalOthers: number | null;
}

/** A block of the loop's weights in a sync. */
export interface SyncedBlock extends Block, Difference {
  /** The steps that have made the change. */
  readonly steps: number;
  readonly residual: Float32Array;
  /** Whether the change may be an edit that all peers have made, and whether the residual holds one. */
  readonly isEdit: boolean;
  readonly holdsEdit: boolean;
}

/**
 * Computes `residual = decay * residual + gain * (change - dominant) + dominantGain * dominant`, with factors for each row.
 * Returns the energy in each row of the result.
 */
function addDamped(
  residual: Float32Array,
  change: Matrix,
  dominant: Matrix,
  factorsOf: (row: number) => { decay: number; gain: number; dominantGain?: number },
): Float32Array {
  const coefficients = empty(change.rows, 3);
  for (let row = 0, at = 0; row < change.rows; row++) {
    const { decay, gain, dominantGain = gain } = factorsOf(row);
    coefficients.values[at++] = decay;
    coefficients.values[at++] = gain;
    coefficients.values[at++] = dominantGain - gain;
  }
  return combineRows(residual, change, dominant, coefficients);
}

/** The learning rule for one tensor: sum the peers' steps, but average their dominant part. See docs/algorithm.md. */
export class DampedSum {
  readonly view: MatrixView;
  /** Nonzero for the rows that the current upload leaves out. */
  readonly skipped: Float32Array;
  readonly sharing: RowSharing;
  readonly agreement: Agreement;
  /** For each row, the multiple of the residual that the replica adds to the shared weights. */
  readonly lookahead: Float32Array;
  /** Rows of the gradient for the current sync, if the optimizer orthogonalizes its steps. */
  gradient: Float32Array | null = null;
  readonly state: TensorState;
  /** The energy in each row of the residual before it was last published. */
  readonly #offered: Float32Array;

  /** @param unit The value of one fixed-point step. */
  constructor(tensor: Placed<SyncedTensor>, unit: number, state = createTensorState(tensor)) {
    this.state = state;
    this.view = matrixViewOf(tensor);
    this.sharing = new RowSharing(tensor, unit, state);
    this.agreement = new Agreement(this.view, state);
    this.lookahead = rowRecord(state, 'lookahead');
    this.skipped = rowRecord(state, 'skipped');
    this.#offered = rowRecord(state, 'offered');
  }

  /** Adds a change to the residual. Returns a setback to subtract from the next weights, which is negative for updates in flight. */
  accumulate(block: SyncedBlock, conditions: SyncConditions): Matrix | null {
    const { peers, shares } = this.#measureRows(block, conditions);
    const { factors, dominant, renewal } = this.#measureBlock(block, conditions);
    const { weight } = factors;
    const lookaheads = this.lookahead.subarray(block.firstRow);
    const offered = addDamped(block.residual, block.change, dominant, (row) => {
      const share = shares[row]!;
      // A private row is neither scaled, hidden nor forgotten.
      const common = commonnessOf(share, conditions.members);
      const extra = factors.extraLookahead * common;
      const ahead = lerp(lerp(1, factors.lookahead, common) + extra, 1 / (weight * share), factors.consensus);
      const lookahead = lerp(lookaheads[row]!, ahead * (1 - factors.hiding * Math.min(1, 2 * common)), renewal);
      lookaheads[row] = lookahead;
      // A residual that stands in for several has to be divided by their number, and must not decay.
      const copies = lookahead - extra;
      const divisor = Math.max(copies, lerp(1 / lerp(1, factors.gain, common), peers[row]!, factors.averaging));
      const gain = this.sharing.hasDecayed(block, row) ? share : Math.max(share, 1 / divisor);
      const dominantGain = Math.min(gain, factors.dominantGain * share);
      return {
        decay: copies > 1 ? 1 : lerp(1, factors.decay, common),
        gain: weight * lerp(gain, dominantGain, factors.dominance),
        dominantGain: weight * dominantGain,
      };
    });
    if (block.columns === this.view.columns) this.#offered.set(offered, block.firstRow);
    return this.#setback(block, conditions, dominant, shares);
  }

  /**
   * Sets the residual to this peer's share of what its replica is ahead of the shared weights. A row that all peers train
   * thus ends as the mean of the replicas, and a private one keeps its whole change. Returns the share of each row.
   */
  conclude(block: SyncedBlock, conditions: SyncConditions): Float32Array {
    const { members, finalOthers } = conditions;
    const { change, residual, firstRow, holdsEdit } = block;
    const { shares } = this.#measureRows(block, conditions);
    const shareAmong = (peers: number) => 1 / (1 + (finalOthers! * (peers - 1)) / Math.max(1, members - 1));
    addDamped(residual, change, change, (row) => {
      // The sparse closing passes of a large swarm deliver only a part, so its extra lookahead counts twice.
      const extra = this.state.measures.extraLookahead * commonnessOf(shares[row]!, members);
      const [peers, lookahead] = [1 / shares[row]!, this.lookahead[firstRow + row]! + extra];
      shares[row] = shareAmong(peers);
      // A lookahead above 1 stands in for the residuals of that many peers, even if the row now seems private.
      return { decay: holdsEdit ? 1 : shareAmong(Math.max(peers, lookahead)) * lookahead, gain: shares[row]! };
    });
    return shares;
  }

  /** Sets the residual to all that the replica is ahead of the shared weights, with a factor on its latest steps. */
  keepAll({ change, residual, firstRow, isEdit }: SyncedBlock, ofSteps: number): void {
    const lookahead = this.lookahead.subarray(firstRow, firstRow + change.rows);
    addDamped(residual, change, change, (row) => ({ decay: lookahead[row]!, gain: isEdit ? 1 : ofSteps }));
    lookahead.fill(1);
  }

  #measureRows(block: SyncedBlock, conditions: SyncConditions): RowShares {
    const { energies, change, steps } = block;
    // A part of a row is too small to compare.
    if (block.columns === this.view.columns)
      this.state.measures.surge = this.agreement.surge(
        sumOf(energies) / change.values.length,
        steps,
        conditions.takenSteps,
      );
    return this.sharing.measure(block, conditions);
  }

  /** Finds the factors and the dominant part. The `renewal` is how far the change outweighs the residual, and so decides the lookahead. */
  #measureBlock(block: SyncedBlock, conditions: SyncConditions) {
    const { change, columns, residual, energies, firstRow, steps, isEdit, holdsEdit } = block;
    const { members, effectivePeers: peers, weight, scaling, rate, conflict, swing, isStalled } = conditions;
    const { measures } = this.state;
    const { isTable } = measures;
    const hasDirections = !(isTable || isEdit || this.view.isVector || change.rows === 1 || members === 1);
    const gradient = hasDirections && this.gradient !== null ? matrixOf(this.gradient, columns) : null;
    const left = energyOf({ values: residual, columns });
    const offered = sumOf(this.#offered.subarray(firstRow, firstRow + change.rows));

    const factors = new Factors({ peers, weight, scaling, steps, backlog: backlogOf(left / offered, rate) });
    if (gradient !== null) factors.forMuon();
    factors.forNonIidShards(conflict, swing);
    if (isTable) factors.forTable();
    else if (!hasDirections) factors.withoutDirections();
    if (isEdit || holdsEdit) factors.forEdit(isEdit, holdsEdit);

    const { knee } = factors;
    const dominant = hasDirections ? dominantPart(block, { knee, gradient, seed: measures.syncs++ }) : change;
    this.agreement.measure(block, change.values, dominant.values, residual);
    const correlation = isEdit || isStalled || this.view.isVector ? 1 : measures.correlation;
    factors.forCommonChange(correlation, measures.consensus, measures.surge);
    if (change.rows > 1) measures.extraLookahead = factors.extraLookahead * (1 - factors.consensus);
    const added = sumOf(energies) / lerp(1, members, correlation) ** 2;
    return { factors, dominant, renewal: added / (added + left) || 0 };
  }

  /** Turns the change into the setback, if there is one. */
  #setback(block: SyncedBlock, conditions: SyncConditions, dominant: Matrix, shares: Float32Array): Matrix | null {
    const { members, conflict, swing, inFlight } = conditions;
    const { isTable, surge } = this.state.measures;
    if ((swing === 0 && inFlight === 0) || block.isEdit || isTable || members === 1) return null;
    addDamped(block.change.values, dominant, dominant, (row) => ({
      decay: SETBACK * swing * (1 - surge) * commonnessOf(shares[row]!, members),
      gain: -inFlight * (1 - conflict) * (1 - surge) * (1 - shares[row]!),
    }));
    return block.change;
  }
}

/** Returns 0 for a private row, whose share is 1, and 1 for a row that all peers train. */
function commonnessOf(share: number, members: number): number {
  return members === 1 ? 0 : (1 - share) / (1 - 1 / members);
}

/** Returns how many updates the residual's energy would fill. The rate bounds that, since one may have been skipped. */
function backlogOf(unpublished: number, rate: number): number {
  return Number.isFinite(unpublished) && rate > 0 ? 1 / (1 - Math.min(unpublished, Math.exp(-rate))) : 1;
}
