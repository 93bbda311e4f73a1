import { entriesBefore, extentOf } from '../../src/codecs/gaps.ts';
import { type Entries, findNonzero, shiftEntries } from '../../src/kernels/vectors.ts';
import { chunksOf, intersects, type Range } from '../../src/sum/delta.ts';
import { countBelow } from '../../src/support/count-below.ts';
import type { LeasedDelta } from './delta-memory.ts';

/** The queue holds up to `max(MIN_CAPACITY, MAX_SHARE * parameters)` entries, of 8 bytes each. */
const MAX_SHARE = 1 / 8;
const MIN_CAPACITY = 2 ** 22;
/** The queue groups its entries by position, in blocks of this many positions. */
export const BLOCK_POSITIONS = 2 ** 20;
/** Updates are merged in strips of this many positions, so that the sums fit in the L2 cache. */
export const STRIP_POSITIONS = 2 ** 16;

const sums = new Float32Array(STRIP_POSITIONS);
const occupied = new Int32Array(STRIP_POSITIONS / 32);

/** A top-k update, or a part of one. */
export interface SparseUpdate extends LeasedDelta {
  readonly positions: Uint32Array;
}

/** Output buffers for queued updates that are summed by position. The values are in fixed-point units. */
export type EntrySums = Entries;

/**
 * The updates that are in the shared sum, but not yet in the loop's weights. If an update does not fit in the queue, it
 * is skipped. Its values then reach the loop's weights at the next sync of their partition.
 */
export class UpdateQueue {
  readonly #blocks: SparseUpdate[][];
  #entries = 0;
  readonly #capacity: number;

  constructor(parameters: number) {
    this.#capacity = Math.max(MIN_CAPACITY, MAX_SHARE * parameters);
    this.#blocks = Array.from({ length: Math.ceil(parameters / BLOCK_POSITIONS) }, () => []);
  }

  add(delta: LeasedDelta): void {
    if (this.#entries + delta.values.length > this.#capacity) return;
    for (const part of splitByBlock(delta)) {
      this.#blocks[blockOf(part.offset + part.positions[0]!)]!.push(part);
      this.#entries += part.values.length;
      part.lease?.retain();
    }
  }

  /**
   * Yields the parts of a range that have queued entries, each within one block. `count` is an upper bound on the
   * number of distinct positions, and is at most `STRIP_POSITIONS`.
   */
  *filledParts({ low, high }: Range): Generator<Range & { readonly count: number }> {
    for (let block = blockOf(low); low < high && block * BLOCK_POSITIONS < high; block++) {
      const updates = this.#blocks[block]!;
      if (updates.length === 0) continue;
      const part = { low: Math.max(low, block * BLOCK_POSITIONS), high: Math.min(high, (block + 1) * BLOCK_POSITIONS) };
      for (const piece of countIn(updates, part) > STRIP_POSITIONS ? chunksOf(part, STRIP_POSITIONS) : [part]) {
        const count = Math.min(piece.high - piece.low, countIn(updates, piece));
        if (count > 0) yield { ...piece, count };
      }
    }
  }

  /** Removes the entries of a range, and calls `visit` with each position and the sum of the entries there. */
  drain(range: Range, visit: (position: number, sum: number) => void): void {
    for (const part of this.filledParts(range)) {
      const into = { positions: new Uint32Array(part.count), values: new Float32Array(part.count) };
      const updates = this.remove(part);
      const count = sumEntries(updates, part.low, into);
      releaseAll(updates);
      for (let k = 0; k < count; k++) visit(part.low + into.positions[k]!, into.values[k]!);
    }
  }

  /**
   * Discards a range's entries. Call after recomputing the range's weights from the shared sum, which already includes
   * those entries.
   */
  drop(range: Range): void {
    for (const part of this.filledParts(range)) releaseAll(this.remove(part));
  }

  /**
   * Sets the queued values to zero at the positions for which `isDropped` returns true. Unlike `drop`, this leaves the
   * entries in the queue.
   */
  zero(range: Range, isDropped: (position: number) => boolean): void {
    for (const { low, high } of this.filledParts(range)) {
      for (const update of this.#blocks[blockOf(low)]!) {
        for (let k = entriesBefore(update, low), end = entriesBefore(update, high); k < end; k++)
          if (isDropped(update.offset + update.positions[k]!)) update.values[k] = 0;
      }
    }
  }

  /** Removes a part that `filledParts` has yielded, and returns its entries. Pass them to `releaseAll` afterward. */
  remove({ low, high }: Range): SparseUpdate[] {
    const kept: SparseUpdate[] = [];
    const removed: SparseUpdate[] = [];
    for (const update of this.#blocks[blockOf(low)]!) {
      const extent = extentOf(update);
      if (extent.low >= low && extent.high <= high) removed.push(update);
      else if (!intersects(extent, { low, high })) kept.push(update);
      else {
        const before = entriesIn(update, { low: extent.low, high: low });
        const inside = entriesIn(update, { low, high });
        const after = entriesIn(update, { low: high, high: extent.high });
        kept.push(...[before, after].filter(({ values }) => values.length > 0));
        if (inside.values.length > 0) removed.push(inside);
        for (const { values, lease } of [before, inside, after]) if (values.length > 0) lease?.retain();
        update.lease?.release();
      }
    }
    this.#blocks[blockOf(low)] = kept;
    for (const { values } of removed) this.#entries -= values.length;
    return removed;
  }
}

export function releaseAll(updates: readonly SparseUpdate[]): void {
  for (const { lease } of updates) lease?.release();
}

/** Sums `updates` by position, writes the sums with positions relative to `origin`, and returns their count. */
export function sumEntries(updates: readonly SparseUpdate[], origin: number, into: EntrySums): number {
  const [first] = updates;
  if (first === undefined) return 0;
  if (updates.length === 1) return copyEntries(first, origin, into);
  const extent = updates
    .map(extentOf)
    .reduce((a, b) => ({ low: Math.min(a.low, b.low), high: Math.max(a.high, b.high) }));
  let count = 0;
  for (const strip of chunksOf(extent, STRIP_POSITIONS)) {
    const parts = updates.map((update) => entriesIn(update, strip)).filter(({ values }) => values.length > 0);
    if (parts.length === 1) count += copyEntries(parts[0]!, origin, partOf(into, count));
    else if (parts.length > 1) count += merge(parts, strip.low, origin, partOf(into, count));
  }
  return count;
}

export function partOf({ positions, values }: EntrySums, from: number, to?: number): EntrySums {
  return { positions: positions.subarray(from, to), values: values.subarray(from, to) };
}

function copyEntries(update: SparseUpdate, origin: number, into: EntrySums): number {
  shiftEntries(into, update, update.offset - origin);
  return update.values.length;
}

function countIn(updates: readonly SparseUpdate[], { low, high }: Range): number {
  return updates.reduce((sum, update) => sum + entriesBefore(update, high) - entriesBefore(update, low), 0);
}

function blockOf(position: number): number {
  return Math.floor(position / BLOCK_POSITIONS);
}

/** Sums updates that lie in the strip starting at position `first`, and returns the number of sums written. */
function merge(updates: readonly SparseUpdate[], first: number, origin: number, into: EntrySums): number {
  // Positions in a model are doubles, which would make these loops several times slower.
  for (const { positions, offset, values } of updates) scatter(positions, values, (offset - first) | 0);
  return gather(into.positions, into.values, (first - origin) | 0);
}

function scatter(positions: Uint32Array, values: Int32Array, shift: number): void {
  for (let k = 0; k < values.length; k++) {
    const at = (shift + positions[k]!) | 0;
    sums[at]! += values[k]!;
    occupied[at >> 5]! |= 1 << at;
  }
}

function gather(positions: Uint32Array, values: Float32Array, shift: number): number {
  let count = 0;
  for (let word = 0; word < occupied.length; word++) {
    for (let bits = occupied[word]!; bits !== 0; bits &= bits - 1) {
      const at = 32 * word + 31 - Math.clz32(bits & -bits);
      positions[count] = (shift + at) | 0;
      values[count++] = sums[at]!;
      sums[at] = 0;
    }
  }
  occupied.fill(0);
  return count;
}

/** Splits an update at block boundaries, skipping empty blocks and the zeros of a dense update. */
function* splitByBlock({ positions, offset, values, lease }: LeasedDelta): Generator<SparseUpdate> {
  for (let low = 0; low < values.length;) {
    const end = (blockOf(offset + (positions?.[low] ?? low)) + 1) * BLOCK_POSITIONS - offset;
    const high = positions === null ? end : countBelow(positions, end);
    const part =
      positions === null
        ? { ...findNonzero(values.subarray(low, high)), offset: offset + low }
        : { positions: positions.subarray(low, high), values: values.subarray(low, high), offset, lease };
    if (part.values.length > 0) yield part;
    low = high;
  }
}

function entriesIn(update: SparseUpdate, { low, high }: Range): SparseUpdate {
  const { positions, offset, values, lease } = update;
  const [from, to] = [entriesBefore(update, low), entriesBefore(update, high)];
  return { positions: positions.subarray(from, to), offset, values: values.subarray(from, to), lease };
}
