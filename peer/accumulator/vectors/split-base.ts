import { extentOf } from '../../../src/codecs/gaps.ts';
import { chunksOf, type Delta } from '../../../src/sum/delta.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';
import { addDelta } from '../../../src/sum/replicated-sum.ts';
import type { LogEntry } from '../../../src/sum/update-log.ts';
import { VersionVector } from '../../../src/sum/version-vector.ts';
import { asBytes } from '../../../src/support/bytes.ts';
import type { SlicedTask } from '../../../src/support/sliced-task.ts';
import { PIECE_BYTES, piecesOf, type ReadableBytes, type Spool } from '../../../src/support/spool.ts';
import type { Accumulator } from './accumulator.ts';

const VALUE_BYTES = Int32Array.BYTES_PER_ELEMENT;

/** A frame that is stored in `[at, end)` of the spool. */
interface StoredFrame extends Omit<LogEntry, 'bytes'> {
  readonly at: number;
  readonly end: number;
}

export interface BaseContent {
  readonly vector: readonly (readonly [OriginKey, number])[];
  readonly frames: readonly StoredFrame[];
  /** The shared sum, and then the frames. */
  readonly bytes: ReadableBytes;
}

export type Decode = (frame: Pick<LogEntry, 'origin' | 'bytes'>) => Delta;

/**
 * A copy of the shared sum from the start of a network split, against which the two sides are merged afterward. A split
 * is noticed late, so the copy comes with the latest updates in it, and can be rewound. See peer/catch-up/README.md.
 */
export class SplitBase {
  readonly #accumulator: Accumulator;
  readonly #spool: Spool;
  readonly #frames: StoredFrame[] = [];
  /** The version vector of the copy. */
  readonly vector: VersionVector;
  isRewound = false;

  private constructor(accumulator: Accumulator, spool: Spool, vector: BaseContent['vector']) {
    this.#accumulator = accumulator;
    this.#spool = spool;
    this.vector = new VersionVector(vector);
  }

  /** Copies the shared sum, and those of the `logged` updates that are in it. Throws STATE_UNUSABLE. */
  static *copy(accumulator: Accumulator, spool: Spool, logged: readonly LogEntry[]): SlicedTask<SplitBase> {
    const base = new SplitBase(accumulator, spool, [...accumulator.sum.vector.entries()]);
    for (const { low, high } of chunksOf({ low: 0, high: accumulator.size }, PIECE_BYTES / VALUE_BYTES)) {
      spool.set(asBytes(accumulator.sum.values.subarray(low, high)), VALUE_BYTES * low);
      yield;
    }
    for (const { bytes, ...entry } of logged) {
      if (entry.to > base.vector.get(entry.origin)) continue;
      const at = spool.length;
      spool.set(bytes, at);
      base.#frames.push({ ...entry, at, end: spool.length });
      yield;
    }
    return base;
  }

  /** Copies the content of a base that an earlier process has saved. Throws STATE_UNUSABLE. */
  static *restore(
    accumulator: Accumulator,
    spool: Spool,
    { vector, frames, bytes }: BaseContent,
  ): SlicedTask<SplitBase> {
    const base = new SplitBase(accumulator, spool, vector);
    for (const frame of frames) base.#frames.push(frame);
    for (const piece of piecesOf(bytes)) {
      spool.set(piece, spool.length);
      yield;
    }
    return base;
  }

  /** It is valid until `isRewound` is true. */
  get content(): BaseContent {
    return { vector: [...this.vector.entries()], frames: this.#frames, bytes: this.#spool };
  }

  /** Returns the number of updates by which the rewound copy differs from what both sides have. */
  distance(ours: VersionVector, theirs: VersionVector): number {
    const rewound = new Map<OriginKey, number>(this.vector.entries());
    for (const { origin, from, to } of this.#lackedBy(theirs)) rewound.set(origin, rewound.get(origin)! - (to - from));
    let distance = 0;
    for (const [origin, sequence] of ours.entries())
      distance += Math.abs(Math.min(sequence, theirs.get(origin)) - (rewound.get(origin) ?? 0));
    return distance;
  }

  /** Takes the updates that the other side lacks out of the copy. Call it only once. */
  *rewind(theirs: VersionVector, decode: Decode): SlicedTask {
    this.isRewound = true;
    for (const { origin, at, end } of this.#lackedBy(theirs)) {
      const delta = negated(decode({ origin, bytes: this.#spool.subarray(at, end) }));
      if (delta.values.length === 0) continue;
      const { high } = extentOf(delta);
      const { low, ...part } = fromFirstEntry(delta);
      const values = this.#read(low, high - low);
      addDelta(values, part, null);
      this.#spool.set(asBytes(values), VALUE_BYTES * low);
      yield;
    }
  }

  /**
   * Adds to the residual a share of this side's change that a block of the other side's shared sum lacks. If both sides
   * have moved a weight the same way, they have learned the same thing, and only the larger move counts.
   */
  merge(offset: number, theirs: Int32Array, share: number): void {
    const { sum, residual, unit } = this.#accumulator;
    const base = this.#read(offset, theirs.length);
    for (let k = 0; k < theirs.length; k++) {
      // The values wrap around at 32 bits.
      const own = (sum.values[offset + k]! - base[k]!) | 0;
      const other = (theirs[k]! - base[k]!) | 0;
      const common = own > 0 ? Math.max(0, Math.min(own, other)) : Math.min(0, Math.max(own, other));
      residual[offset + k]! += share * unit * (own - common);
    }
  }

  #lackedBy(theirs: VersionVector): StoredFrame[] {
    return this.#frames.filter(({ origin, from }) => from >= theirs.get(origin));
  }

  #read(offset: number, count: number): Int32Array {
    const values = new Int32Array(count);
    this.#spool.readInto(asBytes(values), VALUE_BYTES * offset);
    return values;
  }
}

export function negated({ positions, offset, values }: Delta): Delta {
  return { positions, offset, values: values.map((value) => -value) };
}

/** Returns a delta whose positions count from its first entry, which is at `low` in the model. */
function fromFirstEntry({ positions, offset, values }: Delta): Delta & { readonly low: number } {
  const first = positions?.[0] ?? 0;
  return { positions: positions?.map((position) => position - first) ?? null, offset: 0, values, low: offset + first };
}
