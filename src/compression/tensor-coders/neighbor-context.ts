import type { Grid, Stencil } from './grid.ts';

/** Neighbors behind an entry in the order of coding, weighed by how alike they are. */
const SIMILAR: Stencil = [
  [1, 0, 8],
  [0, 1, 8],
  [1, 1, 4],
  [-1, 1, 4],
  [2, 0, 2],
  [0, 2, 2],
  [1, 2, 1],
  [-1, 2, 1],
  [2, 1, 1],
  [-2, 1, 1],
];
/** The same neighbors in three rings, each with a digit of its own in a context's number. */
const RINGS: Stencil = SIMILAR.map(([right, down]) => [right, down, [1, 4, 16][ringOf(right, down)]!]);
/** One above the largest number that `RINGS` add up to: 2 + 2 * 4 + 6 * 16. */
export const RING_CONTEXTS = 107;

/** What the survivors of a column tell of the entries behind them: weights of one unit change smoothly over a picture. */
export class NeighborContext {
  /** Per row: how many survivors there are in each ring, as one number below `RING_CONTEXTS`. */
  readonly rings: Int32Array;
  /** Per row: the sum of the neighbors' values, with sign, weighed. */
  readonly pull: Int32Array;
  readonly #grid: Grid;

  constructor(rows: number, grid: Grid) {
    this.rings = new Int32Array(rows);
    this.pull = new Int32Array(rows);
    this.#grid = grid;
  }

  /** @param value signed, and larger for what is farther from zero */
  add(row: number, value: number): void {
    this.#grid.spread(row, RINGS, 1, this.rings);
    this.#grid.spread(row, SIMILAR, value, this.pull);
  }

  clear(): void {
    this.rings.fill(0);
    this.pull.fill(0);
  }
}

function ringOf(right: number, down: number): number {
  const steps = Math.abs(right) + Math.abs(down);
  return steps === 1 ? 0 : steps === 2 && right !== 0 && down !== 0 ? 1 : 2;
}
