import { type JobPool, widthOf } from '../../src/kernels/job-pool.ts';
import type { Delta } from '../../src/sum/delta.ts';

/** A smaller delta costs the garbage collector less than it would to track. */
const MIN_WORDS = 2 ** 12;
/** The largest update of the default exchange has this many. Only a peer that has fallen behind gets longer ones. */
const MAX_WORDS = 2 ** 21;
/** Free buffers of each size are kept up to this many words, or one for each job in flight. */
const KEPT_WORDS = 2 ** 22;

/** Counts the users of a buffer. If one never releases it, it is left to the garbage collector. */
export interface Lease {
  readonly words: Int32Array;
  retain(): void;
  release(): void;
}

/** Whoever keeps a delta that it has been shown must retain its lease. */
export interface LeasedDelta extends Delta {
  readonly lease?: Lease | undefined;
}

/** Recycles the memory of decoded updates, so that a stream allocates no large buffer once it is steady. */
export class DeltaMemory {
  readonly #pool: JobPool;
  readonly #free = new Map<number, Int32Array[]>();

  constructor(pool: JobPool) {
    this.#pool = pool;
  }

  /** Returns at least this many words, with one user, unless that size is not recycled. */
  lease(length: number): Lease | undefined {
    if (length < MIN_WORDS || length > MAX_WORDS) return undefined;
    const size = 2 ** Math.ceil(Math.log2(length));
    const free = this.#free.getOrInsert(size, []);
    const words = free.pop() ?? new Int32Array(this.#pool.allocate(Int32Array.BYTES_PER_ELEMENT * size));
    let users = 1;
    const release = () => {
      if (--users === 0 && free.length < Math.max(KEPT_WORDS / size, 2 * widthOf(this.#pool))) free.push(words);
    };
    return { words, retain: () => void users++, release };
  }
}
