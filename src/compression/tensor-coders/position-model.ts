import { logOf, NAT, probabilityOf } from '../../entropy-coding/logistic.ts';
import { Mixer } from '../../entropy-coding/mixer.ts';
import { type BitCoder, CERTAIN } from '../../entropy-coding/range-coder.ts';
import { Ratios } from '../../entropy-coding/ratios.ts';
import type { Grid, Stencil } from './grid.ts';
import { type NeighborContext, RING_CONTEXTS } from './neighbor-context.ts';

/** Rows are as dense as those beside them: an entry counts for its neighbors' rows, too. */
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
/** Every row begins with the density of the whole tensor, as if survivors of this weight were known: less than one. */
const PRIOR = 384;
/** Columns after which all before weigh half, so that the sums of their weights stay in 31 bits. */
const MOST_COLUMNS = 2 ** 17;
/** Degrees of the neighbors' pull that are told apart. */
const PULLS = 16;

/**
 * Which entries of a tensor survive, column after column. The log-odds of each are mixed of four opinions: how dense
 * its row is (an input that matters does so for many units), and by how much survivors are more frequent than that in
 * this column (some units have many inputs), with as many neighbors, and where the neighbors pull as strongly.
 */
export class PositionModel {
  readonly #neighborContext: NeighborContext;
  readonly #grid: Grid;
  /** Per row: weights of the survivors in it and beside it. */
  readonly #taken: Int32Array;
  /** Per row: weights of all entries of a column in it and beside it. */
  readonly #reach: Int32Array;
  /** Weight of the pruned entries that go with `PRIOR`. */
  readonly #below: number;
  #columns = -1;
  /** Of the current column alone. */
  readonly #column = new Ratios(1, CERTAIN / 2);
  readonly #rings = new Ratios(RING_CONTEXTS, CERTAIN / 2);
  readonly #pulls = new Ratios(PULLS, CERTAIN / 2);
  readonly #mixer = new Mixer([0, 0.9, 0.6, 0.7, 0.5], 9);

  /** @param density probability, out of `CERTAIN`, that an entry survives */
  constructor(rows: number, grid: Grid, neighborContext: NeighborContext, density: number) {
    this.#neighborContext = neighborContext;
    this.#grid = grid;
    this.#below = 1 + Math.floor((PRIOR * (CERTAIN - density)) / density);
    this.#taken = new Int32Array(rows);
    this.#reach = new Int32Array(rows).fill(OWN);
    for (let row = 0; row < rows; row++) grid.spread(row, NEARBY, 1, this.#reach);
  }

  startColumn(): void {
    this.#column.reset(0);
    if (++this.#columns < MOST_COLUMNS) return;
    this.#columns >>= 1;
    for (let row = 0; row < this.#taken.length; row++) this.#taken[row]! >>= 1;
  }

  /** Codes whether the entry of the current column in `row` survives; returns 1 if so. */
  code(coder: BitCoder, kept: number, row: number): number {
    const ring = this.#neighborContext.rings[row]!;
    const pull = Math.min(PULLS - 1, (3 * Math.abs(this.#neighborContext.pull[row]!)) >> 3);
    const { opinions } = this.#mixer;
    const ofRow = this.#logOddsOf(row);
    const ofColumn = this.#column.log(0);
    opinions[0] = NAT;
    opinions[1] = ofRow;
    opinions[2] = ofColumn;
    opinions[3] = this.#rings.log(ring);
    opinions[4] = this.#pulls.log(pull);
    const coded = this.#mixer.code(coder, kept);
    const came = coded * CERTAIN;
    this.#column.add(0, came, probabilityOf(ofRow));
    const expected = probabilityOf(ofRow + (ofColumn >> 1));
    this.#rings.add(ring, came, expected);
    this.#pulls.add(pull, came, expected);
    if (coded === 1) {
      this.#taken[row]! += OWN;
      this.#grid.spread(row, NEARBY, 1, this.#taken);
    }
    return coded;
  }

  #logOddsOf(row: number): number {
    const taken = this.#taken[row]!;
    // Neighbors of this very column count already, so that more may be taken than there was.
    const left = Math.max(0, this.#reach[row]! * this.#columns - taken);
    return logOf(taken + PRIOR) - logOf(left + this.#below);
  }
}
