import { logOf, NAT, probabilityOf } from '../../entropy-coding/logistic.ts';
import { Mixer } from '../../entropy-coding/mixer.ts';
import { type BitCoder, PROBABILITY_SCALE } from '../../entropy-coding/range-coder.ts';
import { Ratios } from '../../entropy-coding/ratios.ts';
import type { Grid, Stencil } from './grid.ts';
import { type NeighborContext, RING_CONTEXTS } from './neighbor-context.ts';

/** Neighboring pixels have similar densities, so an unpruned weight also counts toward its neighbors' rows. */
const NEARBY: Stencil = [
  [0, -1, 128],
  [-1, 0, 128],
  [1, 0, 128],
  [0, 1, 128],
  [-1, -1, 64],
  [1, -1, 64],
  [-1, 1, 64],
  [1, 1, 64],
];
const OWN = 192;
/** The strength of the prior that starts each row at the tensor's overall density. It is worth less than one weight. */
const PRIOR = 384;
/** Counts are halved after this many columns to keep them within 31 bits. */
const MAX_COLUMNS = 2 ** 17;
/** The number of buckets for the magnitude of `NeighborContext.weightedSum`. */
const SUM_BUCKETS = 16;

/**
 * Predicts which weights are unpruned, column by column. It mixes four predictions:
 *
 * - the density of the row, since an important input matters to many units
 * - the relative density of the column, since some units use many inputs
 * - the number of unpruned neighbors
 * - the magnitude of the neighbors' weighted sum
 */
export class PositionModel {
  readonly #neighborContext: NeighborContext;
  readonly #grid: Grid;
  /** For each row, the weighted count of unpruned entries in it and its neighbors. */
  readonly #taken: Int32Array;
  /** For each row, the weighted count that one column would add if nothing were pruned. */
  readonly #reach: Int32Array;
  /** The prior count of pruned entries. `PRIOR` is the prior count of unpruned ones. */
  readonly #below: number;
  #columns = -1;
  /** Observed versus expected unpruned entries in the current column. */
  readonly #column = new Ratios(1, PROBABILITY_SCALE / 2);
  readonly #rings = new Ratios(RING_CONTEXTS, PROBABILITY_SCALE / 2);
  readonly #sums = new Ratios(SUM_BUCKETS, PROBABILITY_SCALE / 2);
  readonly #mixer = new Mixer([0, 0.9, 0.6, 0.7, 0.5], 9);

  /** @param density the probability that an entry is unpruned, scaled by `PROBABILITY_SCALE` */
  constructor(rows: number, grid: Grid, neighborContext: NeighborContext, density: number) {
    this.#neighborContext = neighborContext;
    this.#grid = grid;
    this.#below = 1 + Math.floor((PRIOR * (PROBABILITY_SCALE - density)) / density);
    this.#taken = new Int32Array(rows);
    this.#reach = new Int32Array(rows).fill(OWN);
    for (let row = 0; row < rows; row++) grid.spread(row, NEARBY, 1, this.#reach);
  }

  startColumn(): void {
    this.#column.reset(0);
    if (++this.#columns < MAX_COLUMNS) return;
    this.#columns >>= 1;
    for (let row = 0; row < this.#taken.length; row++) this.#taken[row]! >>= 1;
  }

  /** Codes whether the entry at `row` of the current column is unpruned, and returns 1 if it is. */
  code(coder: BitCoder, kept: number, row: number): number {
    const ring = this.#neighborContext.rings[row]!;
    const sumBucket = Math.min(SUM_BUCKETS - 1, (3 * Math.abs(this.#neighborContext.weightedSum[row]!)) >> 3);
    const { predictions } = this.#mixer;
    const ofRow = this.#logOddsOf(row);
    const ofColumn = this.#column.log(0);
    predictions[0] = NAT;
    predictions[1] = ofRow;
    predictions[2] = ofColumn;
    predictions[3] = this.#rings.log(ring);
    predictions[4] = this.#sums.log(sumBucket);
    const coded = this.#mixer.code(coder, kept);
    const observed = coded * PROBABILITY_SCALE;
    this.#column.add(0, observed, probabilityOf(ofRow));
    const expected = probabilityOf(ofRow + (ofColumn >> 1));
    this.#rings.add(ring, observed, expected);
    this.#sums.add(sumBucket, observed, expected);
    if (coded === 1) {
      this.#taken[row]! += OWN;
      this.#grid.spread(row, NEARBY, 1, this.#taken);
    }
    return coded;
  }

  #logOddsOf(row: number): number {
    const taken = this.#taken[row]!;
    // The count includes neighbors in the current column, so it can exceed the total for completed columns.
    const left = Math.max(0, this.#reach[row]! * this.#columns - taken);
    return logOf(taken + PRIOR) - logOf(left + this.#below);
  }
}
