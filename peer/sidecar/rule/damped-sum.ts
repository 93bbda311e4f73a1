import {
  combineRows,
  empty,
  energyOf,
  type Matrix,
  matrixOf,
  rowDots,
  sumOf,
} from '../../../src/compute/simd/matrices.ts';
import type { Placed } from '../../../src/sum/tensor-layout.ts';
import type { ModelTensor } from '../model-layout.ts';
import { Agreement } from './agreement.ts';
import { type Block, type MatrixView, matrixViewOf } from './blocks.ts';
import { dominantPart } from './dominant-part.ts';
import { RowSharing, type SwarmCounts } from './row-sharing.ts';

/** The factor on what is not dominant. A change's own top directions take some of that with them, unlike a gradient's. */
const FLAT_GAIN = 1.3;
/** Beyond this many peers, the sum grows only with the root of their number, as the best learning rate does with the batch. */
const LINEAR_PEERS = 4;
/** The residual of a matrix keeps this fraction with each sync, so that old noise is forgotten. */
const DECAY = 0.95;
/** The multiple of that residual which a replica adds to the shared weights. */
const LOOKAHEAD = 0.5;
/** A row whose change has a lower cosine with its weights has only decayed. */
const DECAY_COSINE = -0.99;
/** With non-IID shards, a replica begins a pass this fraction of its last change behind, to center on the shared weights. */
const SETBACK = 0.5;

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
export interface SyncedBlock extends Block {
  /** The weights as they were handed out, and their change in the `steps` since. */
  readonly weights: Matrix;
  readonly change: Matrix;
  readonly steps: number;
  /** The sum of the squares in each row of the change. */
  readonly energies: Float32Array;
  readonly residual: Matrix;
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
  /** Whether most rows of the latest block are trained only now and then, as in an embedding table. */
  isTable = false;
  /** The energy in each row of the residual before it was last published. */
  readonly #offered: Float32Array;
  readonly #isLayer: boolean;
  #syncs = 0;
  #surge = 0;

  constructor(tensor: Placed<ModelTensor>) {
    const range = { low: tensor.offset, high: tensor.offset + tensor.size };
    this.view = matrixViewOf(tensor);
    this.sharing = new RowSharing(range, this.view.columns);
    this.agreement = new Agreement(range);
    this.lookahead = new Float32Array(this.sharing.frequency.length).fill(1);
    this.#offered = new Float32Array(this.lookahead.length);
    this.#isLayer = tensor.outputAxis !== undefined;
  }

  /** Adds a change to the residual. Returns a setback to subtract from the next weights, which is negative for updates in flight. */
  accumulate(block: SyncedBlock, conditions: SyncConditions): Matrix | null {
    const { members, rate, weight, conflict, swing, inFlight, isStalled } = conditions;
    const { change, residual, energies, firstRow, isEdit, holdsEdit } = block;
    const { peers, shares, isAveraged, surge } = this.#measureRows(block, conditions);
    const { isTable } = this;
    const energy = sumOf(energies);
    const hasDirections = members > 1 && change.rows > 1 && !this.view.isVector && !isTable && !isEdit;
    const gradient = hasDirections && this.gradient !== null ? matrixOf(this.gradient, change.columns) : null;
    const left = energyOf(residual);
    const offered = this.#offered.subarray(firstRow, firstRow + change.rows);
    const crowding = Math.max(1, Math.sqrt(members / LINEAR_PEERS));
    // A sparse update is a damping too. A higher knee makes up for it without letting the strongest directions
    // overshoot. Tables and orthogonalized steps have no such directions, and get a gain instead.
    const backlog = Math.max(1, backlogOf(left / sumOf(offered), rate) / crowding ** 2);
    const gain = lerp(1, Math.sqrt(backlog), isTable || gradient ? 1 : Number(hasDirections) * conflict);
    const dominant = hasDirections
      ? dominantPart(change, { peers: gradient ? members : members / backlog, gradient, seed: this.#syncs++ })
      : change;
    const { correlation, consensus } = this.agreement.measure(block, change.values, dominant.values, residual.values);
    const agreement = isEdit || isStalled || this.view.isVector ? 1 : correlation;
    // The lookahead that suits this change applies as far as the change outweighs the rest of the residual.
    const added = energy / (1 + (members - 1) * agreement) ** 2;
    const renewal = added / (added + left) || 0;
    const factors = empty(change.rows, 3);
    const scale = isEdit ? 1 : weight;
    for (let row = 0; row < change.rows; row++) {
      const share = shares[row]!;
      // Only what other peers learn too may be hidden from the replica, or forgotten.
      const common = isTable || members === 1 ? 0 : commonness(share, members);
      const wanted =
        lerp(lerp(1, LOOKAHEAD, common), 1 / (scale * share), Math.max(agreement, consensus)) *
        (isEdit || holdsEdit ? 1 : 1 - conflict * Math.min(1, 2 * common));
      const lookahead = lerp(this.lookahead[firstRow + row]!, wanted, renewal);
      const flatGain = hasDirections ? lerp(1, (gradient ? 1 : FLAT_GAIN) / crowding, common * (1 - conflict)) : 1;
      // Dividing by the lookahead keeps a replica from seeing more than its own steps.
      const most = isAveraged[row]
        ? share
        : Math.max(share, 1 / Math.max(lookahead, lerp(1 / flatGain, peers[row]!, Math.max(agreement, surge))));
      const damped = Math.min(most, gain * share);
      const flat = lerp(most, damped, conflict - swing);
      this.lookahead[firstRow + row] = lookahead;
      factors.values[3 * row] = holdsEdit || lookahead > 1 ? 1 : lerp(1, DECAY, common);
      factors.values[3 * row + 1] = scale * flat;
      factors.values[3 * row + 2] = scale * (damped - flat);
    }
    combineRows(residual, change, dominant, factors);
    if (change.columns === this.view.columns) offered.set(rowDots(residual, residual));
    if ((swing === 0 && inFlight === 0) || isEdit || isTable || members === 1) return null;
    factors.values.fill(0);
    for (let row = 0; row < change.rows; row++) {
      factors.values[3 * row] = SETBACK * swing * (1 - surge) * commonness(shares[row]!, members);
      factors.values[3 * row + 1] = -inFlight * (1 - conflict) * (1 - surge) * (1 - shares[row]!);
    }
    combineRows(change, dominant, dominant, factors);
    return change;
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

  /** Returns for each row how many peers train it, the factor on its dominant part, and whether it has only decayed. */
  #measureRows({ weights, change, energies, firstRow, steps, isEdit }: SyncedBlock, swarm: SyncConditions) {
    const { rows, columns } = change;
    const [peers, shares, isAveraged] = [empty(rows, 1).values, empty(rows, 1).values, empty(rows, 1).values];
    this.sharing.recordChange(firstRow, energies, swarm, peers);
    const frequency = this.sharing.frequency.subarray(firstRow, firstRow + rows);
    // A part of a row is too small to compare.
    if (columns === this.view.columns)
      this.#surge = this.agreement.surge(sumOf(energies) / (rows * columns), steps, swarm.takenSteps);
    const surge = this.#surge;
    const [dots, squares] = [rowDots(change, weights), rowDots(weights, weights)];
    this.isTable = !this.#isLayer && sumOf(frequency) < rows / 2;
    // With non-IID shards, each peer favors other rows of a layer, but all of them depend on those.
    const [pooling, pooled] = [this.isTable ? 0 : swarm.conflict, 1 / lerp(1, swarm.members, this.sharing.overlap)];
    for (let row = 0; row < rows; row++) {
      const hasDecayed = !this.view.isVector && dots[row]! < DECAY_COSINE * Math.sqrt(energies[row]! * squares[row]!);
      const rarity = (1 - surge) * (1 - frequency[row]!) * (1 - frequency[row]!);
      shares[row] = isEdit || hasDecayed ? 1 / swarm.members : lerp(lerp(1 / peers[row]!, 1, rarity), pooled, pooling);
      isAveraged[row] = Number(hasDecayed);
    }
    return { peers, shares, isAveraged, surge };
  }
}

/** Returns how many updates the residual's energy would fill. The rate bounds that, since one may have been skipped. */
function backlogOf(unpublished: number, rate: number): number {
  return Number.isFinite(unpublished) && rate > 0 ? 1 / (1 - Math.min(unpublished, Math.exp(-rate))) : 1;
}

/** Returns 1 for a row that all peers train, and 0 for one that only this peer does. */
function commonness(share: number, members: number): number {
  return (1 - share) / (1 - 1 / members);
}

function lerp(from: number, to: number, fraction: number): number {
  return from + fraction * (to - from);
}
