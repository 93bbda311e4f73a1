import { addScaled } from '../../../src/kernels/elementwise.ts';
import { type Difference, empty, sumOf } from '../../../src/kernels/matrices.ts';
import type { Delta } from '../../../src/sum/delta.ts';
import type { Placed } from '../../../src/sum/tensor-layout.ts';
import { lerp } from '../../../src/support/lerp.ts';
import { addMagnitudes, type RowMagnitudes } from '../../accumulator/row-magnitudes.ts';
import type { SyncedTensor } from '../../accumulator/synced-tensor.ts';
import type { UpdateKind } from '../../accumulator/vectors/update-adder.ts';
import { type Block, type MatrixView, matrixViewOf } from './blocks.ts';
import { type Measures, rowRecord, type TensorState } from './tensor-state.ts';

/** The factor by which a row's statistics decay at each sync. */
const RETENTION = 0.9;
/**
 * A row with less than this fraction of the mean energy per row counts as not trained. Such a row moves only because of
 * old momentum or weight decay.
 */
const IDLE_ENERGY = 0.01;
/**
 * When counting the peers that train a row, received updates are multiplied by this factor. This biases the count up
 * and the row's share down, because too large a share harms training more than too small a share.
 */
const CAUTION = 4;
/** If the cosine between a row's change and its weights is below this value, the change is pure weight decay. */
const DECAY_COSINE = -0.99;

export interface SwarmCounts {
  /** The number of contributing peers, including this one. */
  readonly members: number;
  /** The number of passes over the model that have been received, summed over the other peers. */
  readonly receivedPasses: number;
  /** How strongly the peers' updates oppose each other, from 0 for IID shards to 1 for non-IID shards. */
  readonly conflict: number;
}

/**
 * Two arrays with an element per row. `peers` is the number of peers that train the row. `shares` is the factor on the
 * dominant part of the row's change: `1 / n` if all `n` peers train the row, and 1 if only this peer does.
 */
export type RowShares = Record<'peers' | 'shares', Float32Array>;

/** The figures that the kernels report for each row of a change. */
export type RowFigures = Omit<Difference, 'change'>;

/** Measures how often this peer trains each row of a tensor, and how many other peers do. */
export class RowSharing {
  /** The fraction of recent syncs in which this peer has trained each row. NaN before the row's first sync. */
  readonly #frequency: Float32Array;
  readonly #view: MatrixView;
  /** For each row, decaying sums of the absolute values in the published and in the received updates. */
  readonly #mass: Record<UpdateKind, Float32Array>;
  /** The value of `#mass.received` after each row's last sync. */
  readonly #receivedBefore: Float32Array;
  readonly #measures: Measures;
  readonly #isLayer: boolean;
  readonly #unit: number;

  constructor(tensor: Placed<SyncedTensor>, unit: number, state: TensorState) {
    this.#view = matrixViewOf(tensor);
    this.#isLayer = tensor.outputAxis !== undefined;
    this.#unit = unit;
    this.#frequency = rowRecord(state, 'frequency');
    this.#mass = { published: rowRecord(state, 'published'), received: rowRecord(state, 'received') };
    this.#receivedBefore = rowRecord(state, 'receivedBefore');
    this.#measures = state.measures;
  }

  recordUpdate(kind: UpdateKind, delta: Delta, measured?: RowMagnitudes): void {
    const mass = this.#mass[kind];
    if (measured !== undefined)
      addScaled(mass.subarray(measured.firstRow, measured.firstRow + measured.sums.length), measured.sums, 1);
    const mean = measured?.mean ?? addMagnitudes(mass, delta, this.#view);
    if (kind === 'published' && mean > 0) this.#measures.entryMass = mean;
  }

  hasDecayed({ cosines }: RowFigures, row: number): boolean {
    return cosines[row]! < DECAY_COSINE && !this.#view.isVector;
  }

  /** Updates the row statistics with a block's change, and returns the peer count and the share of each row. */
  measure(block: Block & RowFigures & { readonly isEdit: boolean }, swarm: SwarmCounts): RowShares {
    const { energies, firstRow } = block;
    const rows = energies.length;
    const [recent, shares] = [empty(rows, 1).values, empty(rows, 1).values];
    const mayBeTable = !this.#isLayer && !this.#view.isVector;
    for (let row = 0; row < rows && mayBeTable; row++)
      recent[row] = this.#recentOthers(firstRow + row, energies[row]! / this.#unit ** 2);
    const peers = this.#countPeers(firstRow, energies, swarm);
    const frequency = this.#frequency.subarray(firstRow, firstRow + rows);
    this.#measures.isTable = !this.#isLayer && sumOf(frequency) < rows / 2;
    const { isTable, overlap } = this.#measures;
    // As the conflict rises, move the shares of all rows toward one value, except in a table. With non-IID
    // shards, each peer trains some rows of a layer more than others, but depends on all of them.
    const [conflict, common] = [isTable ? 0 : swarm.conflict, 1 / lerp(1, swarm.members, overlap)];
    // In a table, the share of a rarely trained row depends on `recent`, the number of other peers that have just
    // changed that row.
    const followsUpdates = isTable && mayBeTable;
    for (let row = 0; row < rows; row++) {
      const often = frequency[row]!;
      const rarity = followsUpdates ? 1 - often * often * often * often : (1 - often) * (1 - often);
      const ifRare = followsUpdates ? 1 / Math.min(peers[row]!, 1 + recent[row]!) : 1;
      const share = lerp(1 / peers[row]!, ifRare, rarity);
      shares[row] = block.isEdit || this.hasDecayed(block, row) ? 1 / swarm.members : lerp(share, common, conflict);
    }
    return { peers, shares };
  }

  /**
   * Estimates how many other peers have changed a row since its last sync.
   *
   * @param energy The energy of this peer's change to the row, in fixed-point units.
   */
  #recentOthers(row: number, energy: number): number {
    const received = this.#mass.received[row]! - this.#receivedBefore[row]!;
    return received > 0 ? ((CAUTION / 2) * received) / Math.sqrt(energy * this.#view.columns) : 0;
  }

  /** Updates the statistics of some rows, and returns how many peers train each row, including this peer. */
  #countPeers(firstRow: number, energies: Float32Array, { members, receivedPasses }: SwarmCounts): Float32Array {
    const peers = empty(energies.length, 1).values;
    const rowsOf = (all: Float32Array) => all.subarray(firstRow, firstRow + energies.length);
    const [published, received] = [rowsOf(this.#mass.published), rowsOf(this.#mass.received)];
    const frequency = rowsOf(this.#frequency);
    const idle = (IDLE_ENERGY * sumOf(energies)) / energies.length;
    let [trained, common] = [0, 0];
    for (let row = 0; row < energies.length; row++) {
      if (energies[row]! > idle) trained++;
      if (energies[row]! > 0 || published[row]! > 0) common += received[row]!;
    }
    // `overlap` measures how much of the received mass lies in rows that this peer trains. It is measured over the
    // whole block, because a rarely trained row has no history of its own. If it is 0, every row counts as trained by
    // this peer alone.
    const total = sumOf(received);
    if (total > 0) this.#measures.overlap = Math.min(1, (CAUTION * common) / total);
    const most = (members - 1) * (total > 0 || this.#measures.overlap === 0 ? this.#measures.overlap : 1);
    // Until about two passes of each peer have arrived, missing updates do not show that it never trains a row.
    const isCovered = receivedPasses >= 2 * (members - 1);
    // Add `prior`, the mass of one entry, to each row for each peer, because a sparse update may miss a row by chance.
    const prior = this.#measures.entryMass;
    // If no row has changed, for example because the steps were discarded, leave the frequencies as they are. Such a
    // sync does not show that rows are rarely trained.
    const [initial, step] = trained === 0 ? [1, 0] : [Math.min(1, (2 * trained) / energies.length), 1 - RETENTION];
    for (let row = 0; row < energies.length; row++) {
      const others = (CAUTION * (received[row]! + (members - 1) * prior)) / (published[row]! + prior);
      const before = Number.isNaN(frequency[row]) ? initial : frequency[row]!;
      peers[row] = 1 + (isCovered ? Math.min(most, others) : most);
      frequency[row] = before + step * (Number(energies[row]! > idle) - before);
      published[row]! *= RETENTION;
      received[row]! *= RETENTION;
    }
    this.#receivedBefore.set(received, firstRow);
    return peers;
  }
}
