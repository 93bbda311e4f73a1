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
import type { SyncedTensor } from '../synced-tensor.ts';
import { Agreement } from './agreement.ts';
import { type Block, type MatrixView, matrixViewOf } from './blocks.ts';
import { dominantPart } from './dominant-part.ts';
import { type BlockState, type Directions, lerp, RowFactors } from './row-factors.ts';
import { RowSharing, type SwarmCounts } from './row-sharing.ts';
import type { Measures, TensorState } from './tensor-state.ts';
import { createTensorState, rowRecord } from './tensor-state.ts';

/** Beyond this many peers, the sum grows only with the root of their number, as the best learning rate does with the batch. */
export const LINEAR_PEERS = 4;
/** Beyond this many, it no longer grows, because weaker directions would overshoot. More peers then only reduce its noise. */
const MAX_SUMMED_PEERS = 16;
/** With non-IID shards, a replica begins a pass this fraction of its last change behind, to center on the shared weights. */
const SETBACK = 0.5;
/** A row whose change has a lower cosine with its weights has only decayed. */
const DECAY_COSINE = -0.99;

export interface SyncConditions extends SwarmCounts {
  /** The planned bits per entry of an update. */
  readonly rate: number;
  /** This peer's steps, including those of the sync. */
  readonly takenSteps: number;
  /** See `fairWeight`. */
  readonly weight: number;
  /** See `ShardConflict.level`. */
  readonly conflict: number;
  /** See `LoopFairness.swing`. */
  readonly swing: number;
  /** The fraction of the other peers' latest changes that has been published, but will miss the next weights. */
  readonly inFlight: number;
  /** Whether updates are being held back, so that the other peers learn the same in the meantime. */
  readonly isStalled: boolean;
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

/** The learning rule for one tensor: sum the peers' steps, but average their dominant part. See docs/algorithm.md. */
export class DampedSum {
  readonly view: MatrixView;
  readonly sharing: RowSharing;
  readonly agreement: Agreement;
  /** For each row, the multiple of the residual that the replica adds to the shared weights. */
  readonly lookahead: Float32Array;
  /** Rows of the gradient for the current sync, if the optimizer orthogonalizes its steps. */
  gradient: Float32Array | null = null;
  readonly state: TensorState;
  /** The energy in each row of the residual before it was last published. */
  readonly #offered: Float32Array;
  readonly #isLayer: boolean;
  readonly #unitEnergy: number;
  readonly #measures: Measures;

  /** @param unit The value of one fixed-point step. */
  constructor(tensor: Placed<SyncedTensor>, unit: number, state = createTensorState(tensor)) {
    this.state = state;
    this.#measures = state.measures;
    this.#unitEnergy = unit ** 2;
    const range = { low: tensor.offset, high: tensor.offset + tensor.size };
    this.view = matrixViewOf(tensor);
    this.sharing = new RowSharing({ ...range, columns: this.view.columns }, state);
    this.agreement = new Agreement(range, state);
    this.lookahead = rowRecord(state, 'lookahead');
    this.#offered = rowRecord(state, 'offered');
    this.#isLayer = tensor.outputAxis !== undefined;
  }

  /** Adds a change to the residual. Returns a setback to subtract from the next weights, which is negative for updates in flight. */
  accumulate(block: SyncedBlock, conditions: SyncConditions): Matrix | null {
    const { change, residual, firstRow, energies, cosines } = block;
    const { peers, shares } = this.#measureRows(block, conditions);
    const { dominant, state, renewal } = this.#measureBlock(block, conditions);
    const rule = new RowFactors(state);
    const factors = empty(change.rows, 3);
    factors.values.fill(0);
    for (let row = 0; row < change.rows; row++) {
      const share = shares[row]!;
      const lookahead = lerp(this.lookahead[firstRow + row]!, rule.lookahead(share), renewal);
      this.lookahead[firstRow + row] = lookahead;
      factors.values[3 * row] = rule.decay(share, lookahead);
      if (energies[row] === 0) continue;
      const hasDecayed = cosines[row]! < DECAY_COSINE && !this.view.isVector;
      const limit = hasDecayed ? share : rule.limit(share, peers[row]!, lookahead);
      const flat = rule.flat(share, limit);
      factors.values[3 * row + 1] = state.weight * flat;
      factors.values[3 * row + 2] = state.weight * (rule.dominant(share, limit) - flat);
    }
    const offered = combineRows(residual, change, dominant, factors);
    if (change.columns === this.view.columns) this.#offered.set(offered, firstRow);
    return this.#setback(block, conditions, { dominant, shares, rule });
  }

  /**
   * Sets the residual to this peer's share of what its replica is ahead of the shared weights. A row that all peers train
   * thus ends as the mean of the replicas, and a private one keeps its whole change. Returns the share of each row.
   */
  conclude(block: SyncedBlock, conditions: SyncConditions): Float32Array {
    const { members, finalOthers } = conditions;
    const { change, residual, firstRow, holdsEdit } = block;
    const { shares } = this.#measureRows(block, conditions);
    const factors = empty(change.rows, 3);
    const shareAmong = (peers: number) => 1 / (1 + (finalOthers! * (peers - 1)) / Math.max(1, members - 1));
    for (let row = 0; row < change.rows; row++) {
      const [peers, lookahead] = [1 / shares[row]!, this.lookahead[firstRow + row]!];
      shares[row] = shareAmong(peers);
      // A lookahead above 1 stands in for the residuals of that many peers, even if the row now seems private.
      factors.values[3 * row] = holdsEdit ? 1 : shareAmong(Math.max(peers, lookahead)) * lookahead;
      factors.values[3 * row + 1] = shares[row]!;
      factors.values[3 * row + 2] = 0;
    }
    combineRows(residual, change, change, factors);
    return shares;
  }

  /** Sets the residual to all that the replica is ahead of the shared weights, with a factor on its latest steps. */
  keepAll({ change, residual, firstRow, isEdit }: SyncedBlock, ofSteps: number): void {
    const lookahead = this.lookahead.subarray(firstRow, firstRow + change.rows);
    const factors = empty(change.rows, 3);
    for (const [row, factor] of lookahead.entries()) factors.values.set([factor, isEdit ? 1 : ofSteps, 0], 3 * row);
    combineRows(residual, change, change, factors);
    lookahead.fill(1);
  }

  #directionsOf({ change, isEdit }: SyncedBlock, members: number): Directions {
    if (this.#measures.isTable) return 'rows';
    if (members === 1 || change.rows === 1 || this.view.isVector || isEdit) return 'none';
    return this.gradient === null ? 'change' : 'gradient';
  }

  /** Finds the dominant part. The `renewal` is how far the change outweighs the residual, and so decides the lookahead. */
  #measureBlock(block: SyncedBlock, { members, rate, weight, conflict, swing, isStalled }: SyncConditions) {
    const { change, columns, residual, energies, firstRow, isEdit, holdsEdit } = block;
    const directions = this.#directionsOf(block, members);
    const left = energyOf({ values: residual, columns });
    const offered = sumOf(this.#offered.subarray(firstRow, firstRow + change.rows));
    const ownBacklog = backlogOf(left / offered, rate);
    const summed = Math.min(members, MAX_SUMMED_PEERS);
    // A peer that publishes a fraction of its residual counts as that fraction of a peer.
    const publishers = summed / ownBacklog;
    const crowding = Math.max(1, Math.sqrt(publishers / LINEAR_PEERS)) * (members / summed);
    const backlog = Math.max(1, ownBacklog * Math.min(1, LINEAR_PEERS / summed));
    const gradient = directions === 'gradient' ? matrixOf(this.gradient!, columns) : null;
    // A sparse update is a damping too. A higher knee makes up for it without letting the strongest directions overshoot.
    const dominant =
      gradient || directions === 'change'
        ? dominantPart(block, { peers: gradient ? summed : summed / backlog, gradient, seed: this.#measures.syncs++ })
        : change;
    const { correlation, consensus } = this.agreement.measure(block, change.values, dominant.values, residual);
    const agreement = isEdit || isStalled || this.view.isVector ? 1 : correlation;
    const added = sumOf(energies) / (1 + (members - 1) * agreement) ** 2;
    const measured = { directions, crowding, backlog, agreement, consensus, surge: this.#measures.surge };
    const state: BlockState = { ...measured, members, weight: isEdit ? 1 : weight, conflict, swing, isEdit, holdsEdit };
    return { dominant, state, renewal: added / (added + left) || 0 };
  }

  /** Turns the change into the setback, if there is one. */
  #setback(
    { change, isEdit }: SyncedBlock,
    { members, conflict, swing, inFlight }: SyncConditions,
    { dominant, shares, rule }: { dominant: Matrix; shares: Float32Array; rule: RowFactors },
  ): Matrix | null {
    if ((swing === 0 && inFlight === 0) || isEdit || this.#measures.isTable || members === 1) return null;
    const factors = empty(change.rows, 3);
    for (let row = 0; row < change.rows; row++) {
      factors.values[3 * row] = SETBACK * swing * (1 - this.#measures.surge) * rule.commonness(shares[row]!);
      factors.values[3 * row + 1] = -inFlight * (1 - conflict) * (1 - this.#measures.surge) * (1 - shares[row]!);
      factors.values[3 * row + 2] = 0;
    }
    combineRows(change.values, dominant, dominant, factors);
    return change;
  }

  /** Returns for each row how many peers train it, and the factor on its dominant part. */
  #measureRows({ change, energies, cosines, firstRow, steps, isEdit }: SyncedBlock, swarm: SyncConditions) {
    const { rows, columns } = change;
    const [peers, shares] = [empty(rows, 1).values, empty(rows, 1).values];
    const recent = empty(rows, 1).values;
    const mayBeTable = !this.#isLayer && !this.view.isVector;
    for (let row = 0; row < rows && mayBeTable; row++)
      recent[row] = this.sharing.recentOthers(firstRow + row, energies[row]! / this.#unitEnergy);
    this.sharing.recordChange(firstRow, energies, swarm, peers);
    const frequency = this.sharing.frequency.subarray(firstRow, firstRow + rows);
    // A part of a row is too small to compare.
    if (columns === this.view.columns)
      this.#measures.surge = this.agreement.surge(sumOf(energies) / (rows * columns), steps, swarm.takenSteps);
    this.#measures.isTable = !this.#isLayer && sumOf(frequency) < rows / 2;
    // In a table, the updates show whether the others have trained a row too, unless it is trained all the time.
    const followsUpdates = this.#measures.isTable && mayBeTable;
    const calm = 1 - this.#measures.surge;
    // With non-IID shards, each peer favors other rows of a layer, but all of them depend on those.
    const [pooling, pooled] = [
      this.#measures.isTable ? 0 : swarm.conflict,
      1 / lerp(1, swarm.members, this.#measures.overlap),
    ];
    for (let row = 0; row < rows; row++) {
      const isAveraged = isEdit || (cosines[row]! < DECAY_COSINE && !this.view.isVector);
      const often = frequency[row]!;
      const rarity = followsUpdates ? calm * (1 - often * often * often * often) : calm * (1 - often) * (1 - often);
      const ifRare = followsUpdates ? 1 / Math.min(peers[row]!, 1 + recent[row]!) : 1;
      const share = lerp(1 / peers[row]!, ifRare, rarity);
      shares[row] = isAveraged ? 1 / swarm.members : lerp(share, pooled, pooling);
    }
    return { peers, shares };
  }
}

/** Returns how many updates the residual's energy would fill. The rate bounds that, since one may have been skipped. */
function backlogOf(unpublished: number, rate: number): number {
  return Number.isFinite(unpublished) && rate > 0 ? 1 / (1 - Math.min(unpublished, Math.exp(-rate))) : 1;
}
