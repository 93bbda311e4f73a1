import { evenSampleOf } from '../sampling/even-sample.ts';

/** A hidden layer can learn any function of this many numbers. */
const FEW_VALUES = 20;
/** Bounds the time per column. Even among a million codes, this many rows have thousands of equal pairs. */
const MAX_ROWS = 2 ** 17;
const MIN_PAIRS = 50;
/** Chance exceeds this many standard errors in fewer than one of a million columns. */
const MIN_STANDARD_ERRORS = 5;

/** How different the targets of two rows are. NaN if one has none. */
export type TargetDistance = (row: number, other: number) => number;

/**
 * Whether a column's integers are codes, such as the numbers of shops. Rows with the same code have similar targets,
 * but rows with neighboring codes do not. For a quantity, both kinds of pairs are about equally similar.
 *
 * @param isCopy whether a row duplicates another. Such pairs would make any column look like codes.
 */
export function actsAsCodes(
  valueIn: (row: number) => number,
  rows: Uint32Array,
  distance: TargetDistance,
  isCopy: (row: number, other: number) => boolean,
): boolean {
  const groups = groupsByInteger(valueIn, rows);
  if (groups.length <= FEW_VALUES) return false;
  const [same, neighboring, distant] = [new Mean(), new Mean(), new Mean()];
  for (const [at, group] of groups.entries()) {
    const next = groups[(at + 1) % groups.length]!;
    const far = groups[(at + (groups.length >> 1)) % groups.length]!;
    const half = group.length >> 1;
    for (let pair = 0; pair < half; pair++) {
      const [row, other] = [group[pair]!, group[pair + half]!];
      if (isCopy(row, other)) continue;
      same.add(distance(row, other));
      neighboring.add(distance(row, next[(pair + (next.length >> 1)) % next.length]!));
      distant.add(distance(row, far[(pair + (far.length >> 1)) % far.length]!));
    }
  }
  const gap = neighboring.value - same.value;
  const isSignificant = gap > MIN_STANDARD_ERRORS * Math.sqrt(same.variance + neighboring.variance);
  return same.count >= MIN_PAIRS && isSignificant && gap > (distant.value - same.value) / 2;
}

/** Returns the rows of each value, in the order of the values. Returns none if a value is a fraction. */
function groupsByInteger(valueIn: (row: number) => number, rows: Uint32Array): number[][] {
  const groups = new Map<number, number[]>();
  for (const row of sampleOf(rows)) {
    const value = valueIn(row);
    if (Number.isNaN(value)) continue;
    if (!Number.isInteger(value)) return [];
    groups.getOrInsert(value, []).push(row);
  }
  return Array.from(Float64Array.from(groups.keys()).sort(), (value) => groups.get(value)!);
}

/** Drawing the sample takes longer than finding the first fraction, so all columns share it. */
const samples = new WeakMap<Uint32Array, Uint32Array>();

function sampleOf(rows: Uint32Array): Uint32Array {
  return samples.getOrInsertComputed(rows, () => evenSampleOf(rows, MAX_ROWS));
}

/** The mean of some numbers, and the variance of that mean. */
class Mean {
  count = 0;
  #sum = 0;
  #squares = 0;

  add(value: number): void {
    if (Number.isNaN(value)) return;
    this.count++;
    this.#sum += value;
    this.#squares += value ** 2;
  }

  get value(): number {
    return this.#sum / this.count;
  }

  get variance(): number {
    return Math.max(0, this.#squares / this.count - this.value ** 2) / this.count;
  }
}
