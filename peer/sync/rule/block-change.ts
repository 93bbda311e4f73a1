import { type Difference, subtractRows, sumOf } from '../../../src/compute/simd/matrices.ts';
import { adviseHugePages, resident } from '../../../src/compute/simd/workspace.ts';
import { isSame, type LoopWeights } from '../loop-weights.ts';
import { BLOCK_ENTRIES, type Block, MAX_SIDE } from './blocks.ts';

/** Measures what a loop has done to a block of its weights, as the pieces of that block arrive. */
export class BlockChange {
  /** Whether the block has not changed so far. Nothing is computed until it has. */
  isZero = true;
  readonly #weights: LoopWeights;
  readonly #values: Float32Array;
  readonly #energies: Float32Array;
  readonly #cosines: Float32Array;
  /** Holds a row that spans two pieces. */
  #row = new Float32Array(0);

  constructor(weights: LoopWeights, parameters: number) {
    this.#weights = weights;
    this.#values = new Float32Array(Math.min(BLOCK_ENTRIES, parameters));
    this.#energies = new Float32Array(Math.min(MAX_SIDE, parameters));
    this.#cosines = new Float32Array(this.#energies.length);
    adviseHugePages(this.#values);
  }

  /** Takes the weights from the entry `at` of a block on. Throws TRAINING_DIVERGED if one is not finite. */
  add(block: Block, piece: Float32Array, at: number, isLastSync: boolean): void {
    if (at === 0) this.isZero = true;
    for (const [row, after] of this.#wholeRows(piece, at, block.columns)) {
      const low = block.low + row * block.columns;
      const before = this.#weights.handedOut(low, after.length);
      if (this.isZero && isSame(before, after)) continue;
      const into = this.#differenceUpTo(block, row);
      subtractRows(into, row, before, after);
      const energy = sumOf(into.energies.subarray(row, row + after.length / block.columns));
      if (!Number.isFinite(energy)) this.#weights.reject(after, low);
      if (isLastSync) this.#weights.keepLast(after, low);
    }
  }

  /** Returns the change once all pieces have arrived. It lives as long as a matrix. */
  result(block: Block): Difference {
    const { change, ...rows } = this.#differenceUpTo(block, (block.high - block.low) / block.columns);
    return { ...rows, change: { ...change, values: resident(change.values) } };
  }

  /** Returns the memory for the block, in which the rows before this one are valid. */
  #differenceUpTo({ low, high, columns }: Block, row: number): Difference {
    if (this.isZero) {
      this.#values.fill(0, 0, row * columns);
      for (const each of [this.#energies, this.#cosines]) each.fill(0, 0, row);
    }
    this.isZero = false;
    const rows = (high - low) / columns;
    const change = { values: this.#values.subarray(0, high - low), rows, columns };
    return { change, energies: this.#energies.subarray(0, rows), cosines: this.#cosines.subarray(0, rows) };
  }

  /** Yields the runs of rows that a piece completes, each with the index of its first. */
  *#wholeRows(piece: Float32Array, at: number, columns: number): Generator<[number, Float32Array]> {
    if (this.#row.length < columns) this.#row = new Float32Array(columns);
    const first = Math.ceil(at / columns);
    const head = first * columns - at;
    this.#row.set(piece.subarray(0, head), at % columns);
    if (head > piece.length) return;
    if (head > 0) yield [first - 1, this.#row.subarray(0, columns)];
    const end = piece.length - ((piece.length - head) % columns);
    if (end > head) yield [first, piece.subarray(head, end)];
    this.#row.set(piece.subarray(end));
  }
}
