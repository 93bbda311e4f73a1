import { entriesBefore } from '../../../src/codecs/gaps.ts';
import { sumOf } from '../../../src/compute/simd/matrices.ts';
import { addDenseRowMagnitudes, addRowMagnitudes } from '../../../src/compute/simd/vectors.ts';
import type { Delta, Range } from '../../../src/sum/delta.ts';

/** The fraction of its past that a row's record keeps with each sync. */
const RETENTION = 0.9;
/** A row with less than this fraction of the mean energy moves only by old momentum or by weight decay. */
const IDLE_ENERGY = 0.01;
/** The updates of other peers count this many times, because too large a share does more harm than too small a one. */
const CAUTION = 4;

export interface SwarmCounts {
  /** The number of contributing peers, including this one. */
  readonly members: number;
  /** How many times the updates of the others have covered the model, summed over them. */
  readonly receivedPasses: number;
}

/** Measures how often this peer trains each row of a tensor, and how many other peers do. */
export class RowSharing {
  /** The fraction of recent syncs in which this peer has trained each row. NaN before the first. */
  readonly frequency: Float32Array;
  /** How far the updates of the others fall on rows that this peer trains, from 0 to 1, in the latest block that had any. */
  overlap = 1;
  /** Decaying sums of the magnitudes in each row, in this peer's updates and in those of the others. */
  readonly #mass: Record<'published' | 'received', Float32Array>;
  /** What the received sums were after each row's last sync. */
  readonly #receivedBefore: Float32Array;
  /** The mean magnitude of an entry in the latest update. */
  #entryMass = 1;
  readonly #range: Range;
  readonly #columns: number;

  constructor(range: Range, columns: number) {
    const perRow = () => new Float32Array(Math.ceil((range.high - range.low) / columns));
    this.frequency = perRow().fill(Number.NaN);
    this.#mass = { published: perRow(), received: perRow() };
    this.#receivedBefore = perRow();
    this.#range = range;
    this.#columns = columns;
  }

  recordUpdate(kind: 'published' | 'received', delta: Delta): void {
    const { positions, offset, values } = delta;
    const [mass, columns, shift] = [this.#mass[kind], this.#columns, offset - this.#range.low];
    const [first, end] = [entriesBefore(delta, this.#range.low), entriesBefore(delta, this.#range.high)];
    const part = values.subarray(first, end);
    const total =
      positions === null
        ? addDenseRowMagnitudes(mass, columns, part, shift + first)
        : addRowMagnitudes(mass, columns, { positions: positions.subarray(first, end), values: part }, shift);
    if (kind === 'published' && total > 0) this.#entryMass = total / (end - first);
  }

  /** Estimates how many other peers have changed a row since its last sync, from the energy of this peer's change in fixed-point units. */
  recentOthers(row: number, energy: number): number {
    const received = this.#mass.received[row]! - this.#receivedBefore[row]!;
    return received > 0 ? ((CAUTION / 2) * received) / Math.sqrt(energy * this.#columns) : 0;
  }

  /** Returns the fraction of recent syncs in which this peer has not trained a row, or 0 if no other peer has updated it. */
  sharedRarity(row: number): number {
    return this.#mass.received[row]! > 0 ? 1 - this.frequency[row]! : 0;
  }

  /**
   * Takes the energy of each row's change in a sync. Writes to `peers` how many of the `members` train that row,
   * including this one.
   */
  recordChange(
    firstRow: number,
    energies: Float32Array,
    { members, receivedPasses }: SwarmCounts,
    peers: Float32Array,
  ): void {
    const rowsOf = (all: Float32Array) => all.subarray(firstRow, firstRow + energies.length);
    const [published, received] = [rowsOf(this.#mass.published), rowsOf(this.#mass.received)];
    const frequency = rowsOf(this.frequency);
    const idle = (IDLE_ENERGY * sumOf(energies)) / energies.length;
    let [trained, common] = [0, 0];
    for (let row = 0; row < energies.length; row++) {
      if (energies[row]! > idle) trained++;
      if (energies[row]! > 0 || published[row]! > 0) common += received[row]!;
    }
    // A rare row has no history, but it is private if the others update none of this peer's rows.
    const total = sumOf(received);
    if (total > 0) this.overlap = Math.min(1, (CAUTION * common) / total);
    const most = (members - 1) * (total > 0 || this.overlap === 0 ? this.overlap : 1);
    // A lack of updates means nothing until the others have synced these rows. Their first pass may skip some.
    const isCovered = receivedPasses >= 2 * (members - 1);
    // A sparse update may miss a row by chance, so each peer is assumed to have sent one more entry.
    const prior = this.#entryMass;
    // A sync without a change, such as a discarded one, is no evidence that rows are rare.
    const [initial, renewal] = trained === 0 ? [1, 0] : [Math.min(1, (2 * trained) / energies.length), 1 - RETENTION];
    for (let row = 0; row < energies.length; row++) {
      const others = (CAUTION * (received[row]! + (members - 1) * prior)) / (published[row]! + prior);
      const before = Number.isNaN(frequency[row]) ? initial : frequency[row]!;
      peers[row] = 1 + (isCovered ? Math.min(most, others) : most);
      frequency[row] = before + renewal * (Number(energies[row]! > idle) - before);
      published[row]! *= RETENTION;
      received[row]! *= RETENTION;
    }
    this.#receivedBefore.set(received, firstRow);
  }
}
