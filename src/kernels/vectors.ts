import { countBelow } from '../support/count-below.ts';
import { allocate, run, sliceOf, stripEntries, type Vector, withWorkspace } from './workspace.ts';

/** Entries of a vector at ascending positions. `values` may be longer than `positions`. */
export interface Entries {
  readonly positions: Uint32Array;
  readonly values: Float32Array;
}

/** A factor for each row of a matrix, of which a vector is the part from the entry `first` on. */
export interface RowScaling {
  readonly factors: Float32Array;
  /** Not zero for each row to leave as it is. */
  readonly skipped: Float32Array;
  readonly columns: number;
  readonly first: number;
}

export interface WeightParts {
  readonly start: Float32Array;
  readonly sum: Int32Array;
  readonly residual: Float32Array;
  readonly lookahead: RowScaling;
}

/** Writes `start + sum * unit + lookahead * residual` to `weights`. A `snapshot` gets their `toCorrection`. */
export function nextWeights(
  weights: Float32Array,
  parts: WeightParts,
  unit: number,
  snapshot: Float32Array | null = null,
): void {
  const { factors, skipped, columns, first } = parts.lookahead;
  forEachStrip(weights.length, (low, high) => {
    const vectors = [parts.start, parts.sum, parts.residual].map((each) => sliceOf(each, low, high));
    const rows = [factors, skipped].map((each) =>
      sliceOf(each, Math.floor((first + low) / columns), Math.ceil((first + high) / columns)),
    );
    const outputs = [
      weights.subarray(low, high),
      snapshot === null ? weights.subarray(0, 0) : sliceOf(snapshot, low, high),
    ];
    run(
      'nextWeights',
      outputs,
      [...vectors, ...rows],
      high - low,
      columns,
      (first + low) % columns,
      unit,
      Number(snapshot !== null),
    );
  });
}

const WORKSPACE_ENTRIES = 2 ** 20;

/** Memory for the entries that `scan` finds. It grows on the heap. */
export class FoundEntries implements Entries {
  positions: Uint32Array;
  values: Float32Array;
  length = 0;

  /** Call it inside `withWorkspace`, where it keeps up to a block of entries. Fresh memory would cost page faults. */
  constructor(expected: number) {
    const capacity = Math.min(expected, WORKSPACE_ENTRIES);
    const { buffer, byteOffset } = allocate(capacity);
    this.positions = new Uint32Array(buffer, byteOffset, capacity);
    this.values = allocate(capacity);
  }

  /** Returns room for this many more positions and values. Views of the earlier ones stay valid. */
  reserve(count: number): [Uint32Array, Float32Array] {
    const { positions, values, length } = this;
    if (length + count > values.length) {
      this.positions = new Uint32Array(2 * (length + count));
      this.values = new Float32Array(this.positions.length);
      this.positions.set(positions);
      this.values.set(values);
    }
    return [this.positions.subarray(length, length + count), this.values.subarray(length, length + count)];
  }
}

/** A sum that a kernel adds to, and the operand with its memory. */
export const total = new Float64Array(1);
export const totalWords = new Int32Array(total.buffer);

/** Appends each entry `i` whose magnitude is at least `threshold`, at `first + i`. Returns the sum of all squares. */
export function scan(values: Float32Array, threshold: number, first: number, into: FoundEntries): number {
  total[0] = 0;
  forEachStrip(values.length, (low, high) => {
    const outputs = [...into.reserve(high - low), totalWords];
    into.length += run('scan', outputs, [values.subarray(low, high)], high - low, threshold, first + low);
  });
  return total[0]!;
}

/**
 * Writes `first + i` to `positions` for every entry `i` whose magnitude is at least `threshold`, which must be positive.
 * Returns their count.
 */
export function gather(values: Float32Array, threshold: number, first: number, positions: Uint32Array): number {
  let total = 0;
  withWorkspace(() => {
    const { buffer, byteOffset, length } = allocate(Math.min(values.length, stripEntries()));
    const found = new Uint32Array(buffer, byteOffset, length);
    forEachStrip(values.length, (low, high) => {
      const count = run('gather', [found], [values.subarray(low, high)], high - low, threshold, first + low);
      positions.set(found.subarray(0, count), total);
      total += count;
    });
  });
  return total;
}

/**
 * Counts values by their bin, which is the bits of their magnitude without the lowest `shift`. It ignores those below
 * `firstBin`, and the last count includes all higher bins.
 */
export function countBins(counts: Uint32Array, values: Float32Array, shift: number, firstBin: number): void {
  forEachStrip(values.length, (low, high) => {
    run('countBins', [counts], [values.subarray(low, high)], high - low, shift, firstBin, counts.length);
  });
}

/** Appends the entries above `lastBin`, and `wanted` of the `within` entries in that bin, evenly spread. */
export function selectBins(
  { positions, values }: Entries,
  { shift, lastBin, wanted, within }: Record<'shift' | 'lastBin' | 'wanted' | 'within', number>,
  into: FoundEntries,
): void {
  const credit = new Int32Array(1);
  forEachStrip(positions.length, (low, high) => {
    const outputs = [...into.reserve(high - low), credit];
    const inputs = [positions.subarray(low, high), sliceOf(values, low, high)];
    into.length += run('selectBins', outputs, inputs, high - low, shift, lastBin, wanted, within);
  });
}

/** A part of an update. */
interface IntegerEntries {
  readonly positions: Uint32Array;
  readonly values: Int32Array;
}

/**
 * Adds the magnitudes of a matrix's entries to a sum for each row, and returns their total. `shift` plus a position is
 * an index into the matrix.
 */
export function addRowMagnitudes(
  sums: Float32Array,
  columns: number,
  { positions, values }: IntegerEntries,
  shift: number,
): number {
  total[0] = 0;
  for (let low = 0; low < values.length;) {
    // A strip has whole rows, so that each sum is rounded once.
    const rowOf = (k: number) => Math.floor((shift + positions[k]!) / columns);
    const first = rowOf(low);
    const end = 1 + Math.min(first + stripEntries(), rowOf(Math.min(values.length - 1, low + stripEntries())));
    const high = countBelow(positions, end * columns - shift);
    const outputs = [sliceOf(sums, first, end), totalWords];
    const inputs = [positions.subarray(low, high), sliceOf(values, low, high)];
    run('addRowMagnitudes', outputs, inputs, high - low, first * columns - shift, end - first, columns);
    low = high;
  }
  return total[0]!;
}

/** Like `addRowMagnitudes`, for consecutive entries from the index `first` on. */
export function addDenseRowMagnitudes(sums: Float32Array, columns: number, values: Int32Array, first: number): number {
  total[0] = 0;
  for (let low = 0; low < values.length;) {
    const high = Math.min(values.length, columns * Math.ceil((first + low + stripEntries()) / columns) - first);
    const rows = sliceOf(sums, Math.floor((first + low) / columns), Math.ceil((first + high) / columns));
    const skipped = (first + low) % columns;
    run('addDenseRowMagnitudes', [rows, totalWords], [values.subarray(low, high)], high - low, columns, skipped);
    low = high;
  }
  return total[0]!;
}

/** Returns the nonzero entries of a short vector. */
export function findNonzero(values: Int32Array): IntegerEntries {
  return withWorkspace(() => {
    const [positions, entries] = [allocate(values.length), allocate(values.length)];
    const count = run('findNonzero', [positions, entries], [values], values.length);
    const copyOf = (words: Float32Array) => words.slice(0, count).buffer;
    return { positions: new Uint32Array(copyOf(positions)), values: new Int32Array(copyOf(entries)) };
  });
}

/** Copies entries, adding `shift` to their positions. */
export function shiftEntries(into: Entries, { positions, values }: IntegerEntries, shift: number): void {
  forEachStrip(values.length, (low, high) => {
    const part = (vector: Vector) => sliceOf(vector, low, high);
    run('shiftEntries', [into.positions, into.values].map(part), [positions, values].map(part), high - low, shift);
  });
}

export function largestMagnitude(values: Int32Array): number {
  let largest = 0;
  forEachStrip(values.length, (low, high) => {
    largest = Math.max(largest, run('largestMagnitude', [], [values.subarray(low, high)], high - low) >>> 0);
  });
  return largest;
}

/** Returns the sum of `values[i] * oddWeight((first + i) ^ seed)` modulo 2^32. See src/sum/fingerprint.ts. */
export function hashedSum(values: Int32Array, first: number, seed: number): number {
  let sum = 0;
  forEachStrip(values.length, (low, high) => {
    sum = (sum + run('hashedSum', [], [values.subarray(low, high)], high - low, first + low, seed)) | 0;
  });
  return sum;
}

/** Like `hashedSum`, for entries at these positions, to each of which `shift` is added. */
export function hashedEntries(values: Int32Array, positions: Uint32Array, shift: number, seed: number): number {
  let sum = 0;
  forEachStrip(values.length, (low, high) => {
    const inputs = [values.subarray(low, high), sliceOf(positions, low, high)];
    sum = (sum + run('hashedEntries', [], inputs, high - low, shift, seed)) | 0;
  });
  return sum;
}

export function forEachStrip(length: number, visit: (low: number, high: number) => void): void {
  for (let low = 0; low < length; low += stripEntries()) visit(low, Math.min(length, low + stripEntries()));
}
