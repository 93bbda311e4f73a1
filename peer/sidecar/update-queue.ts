import type { Delta, Range } from '../../src/sum/delta.ts';

/** The queue holds at most this fraction of the model's entries, or the minimum, at 8 bytes each. */
const MAX_SHARE = 1 / 8;
const MIN_CAPACITY = 2 ** 16;

/** A top-k update, or a part of one. */
export interface SparseUpdate {
  /** Ascending. */
  readonly positions: Uint32Array;
  readonly values: Int32Array;
}

/**
 * The sparse updates that are in the shared sum, but not yet in the loop's weights. An update that is dense or does not
 * fit is skipped, and reaches the weights when their partition is synced next.
 */
export class UpdateQueue {
  #updates: SparseUpdate[] = [];
  #entries = 0;
  readonly #capacity: number;

  constructor(parameters: number) {
    this.#capacity = Math.max(MIN_CAPACITY, MAX_SHARE * parameters);
  }

  get isEmpty(): boolean {
    return this.#updates.length === 0;
  }

  add(delta: Delta): void {
    const update = sparseOf(delta);
    if (update === null || update.values.length === 0) return;
    const { positions, values } = update;
    if (this.#entries + values.length > this.#capacity) return;
    this.#updates.push({ positions, values });
    this.#entries += values.length;
  }

  /** Returns the sum of the queued entries at each position of a range. */
  sumsWithin({ low, high }: Range): Map<number, number> {
    const sums = new Map<number, number>();
    for (const update of this.#updates) {
      const [{ positions, values }] = splitAt(splitAt(update, low)[1], high);
      for (const [k, position] of positions.entries()) sums.set(position, (sums.get(position) ?? 0) + values[k]!);
    }
    return sums;
  }

  /** Drops the entries of a range whose weights have been computed from the shared sum. */
  drop({ low, high }: Range): void {
    this.#updates = this.#updates
      .flatMap((update) => [splitAt(update, low)[0], splitAt(update, high)[1]])
      .filter(({ values }) => values.length > 0);
    this.#entries = this.#updates.reduce((sum, { values }) => sum + values.length, 0);
  }

  /**
   * Removes and returns up to `count` entries of the oldest update.
   *
   * @param endOf Returns the end of the tensor that holds a position. The entries all lie in one tensor.
   */
  take(count: number, endOf: (position: number) => number): SparseUpdate {
    const oldest = this.#updates[0]!;
    const end = Math.min(endOf(oldest.positions[0]!), oldest.positions[count] ?? Number.POSITIVE_INFINITY);
    const [taken, rest] = splitAt(oldest, end);
    if (rest.values.length > 0) this.#updates[0] = rest;
    else this.#updates.shift();
    this.#entries -= taken.values.length;
    return taken;
  }
}

/** Returns the nonzero entries of an update, or null if it is dense. One in a dense code may still be mostly zeros. */
function sparseOf({ positions, offset, values }: Delta): SparseUpdate | null {
  if (positions !== null) return { positions, values };
  const indices: number[] = [];
  for (let k = 0; k < values.length; k++) {
    if (values[k] !== 0 && indices.push(k) > MAX_SHARE * values.length) return null;
  }
  return {
    positions: Uint32Array.from(indices, (k) => offset + k),
    values: Int32Array.from(indices, (k) => values[k]!),
  };
}

/** Returns the entries below a position, and the others. */
function splitAt({ positions, values }: SparseUpdate, position: number): [SparseUpdate, SparseUpdate] {
  let [low, high] = [0, positions.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (positions[middle]! < position) low = middle + 1;
    else high = middle;
  }
  return [
    { positions: positions.subarray(0, low), values: values.subarray(0, low) },
    { positions: positions.subarray(low), values: values.subarray(low) },
  ];
}
