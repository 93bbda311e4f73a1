import type { Grid, Stencil } from './grid.ts';

/** The neighbors that are coded after an entry, weighted by how strongly they correlate with it. */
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
/** The same neighbors grouped into three rings by distance. Each ring's count is one digit of the context number. */
const RINGS: Stencil = SIMILAR.map(([right, down]) => [right, down, [1, 4, 16][ringOf(right, down)]!]);
/** One more than the largest context number, which is 2 + 2 * 4 + 6 * 16. */
export const RING_CONTEXTS = 107;

/** Summarizes each entry's already coded neighbors in a column. A unit's weights vary smoothly across an image. */
export class NeighborContext {
  /** For each row, the counts of unpruned neighbors per ring, packed into a number below `RING_CONTEXTS`. */
  readonly rings: Int32Array;
  /** For each row, the weighted sum of its neighbors' signed values. */
  readonly weightedSum: Int32Array;
  readonly #grid: Grid;

  constructor(rows: number, grid: Grid) {
    this.rings = new Int32Array(rows);
    this.weightedSum = new Int32Array(rows);
    this.#grid = grid;
  }

  /** Records an unpruned entry. `value` is its signed distance from zero, in codebook steps. */
  add(row: number, value: number): void {
    this.#grid.spread(row, RINGS, 1, this.rings);
    this.#grid.spread(row, SIMILAR, value, this.weightedSum);
  }

  clear(): void {
    this.rings.fill(0);
    this.weightedSum.fill(0);
  }
}

function ringOf(right: number, down: number): number {
  const steps = Math.abs(right) + Math.abs(down);
  return steps === 1 ? 0 : steps === 2 && right !== 0 && down !== 0 ? 1 : 2;
}
