import type { SlicedTask } from '../support/sliced-task.ts';

/**
 * A function of plain data and typed arrays that may run on any thread. The arrays that it writes must be mapped, or come
 * from `JobPool.allocate`. Any other array reaches a thread as a copy, which is valid only until the job returns.
 */
export interface Job<Input, Output> {
  readonly name: string;
  run(input: Input): Output;
}

/** The part of the work on an item that stays on the calling thread. */
export interface Steps<Item, Input, Output> {
  prepare(item: Item): Input;
  conclude?(output: Output, item: Item): void;
}

/** Runs the work that is proportional to a model's size. The results do not depend on the number of threads. */
export interface JobPool {
  /** With none, jobs run on the calling thread. */
  readonly threads: number;
  /** Returns zeroed memory that jobs can write. */
  allocate(bytes: number): ArrayBufferLike;
  /** Runs a job whose output no other job accesses. */
  call<Input, Output>(job: Job<Input, Output>, input: Input): Promise<Output>;
  /**
   * Runs a job for each item. No item may access what another writes. They are concluded in order, and between the
   * `prepare` and the `conclude` of one, no other `forEach` or `exclusively` makes progress.
   */
  forEach<Item, Input, Output>(
    items: readonly Item[],
    job: Job<Input, Output>,
    steps: Steps<Item, Input, Output>,
  ): SlicedTask;
  /** Runs each slice of a task on the calling thread, while no job of `forEach` does. */
  exclusively<T>(task: SlicedTask<T>): SlicedTask<T>;
}

export const inlinePool: JobPool = {
  threads: 0,
  allocate: (bytes) => new ArrayBuffer(bytes),
  call: async (job, input) => job.run(input),
  *forEach(items, job, { prepare, conclude }) {
    for (const [index, item] of items.entries()) {
      if (index > 0) yield;
      const output = job.run(prepare(item));
      conclude?.(output, item);
    }
  },
  exclusively: (task) => task,
};

export function allocateFloats(pool: JobPool, length: number): Float32Array {
  return new Float32Array(pool.allocate(Float32Array.BYTES_PER_ELEMENT * length));
}

/** Returns how many jobs keep a pool busy. It bounds the work that needs memory for each job. */
export function widthOf({ threads }: JobPool): number {
  return Math.max(1, threads);
}

/** Memory for jobs that is reused, and grows to the longest request. */
export class Scratch {
  readonly #pool: JobPool;
  #values: Float32Array = new Float32Array(0);

  constructor(pool: JobPool) {
    this.#pool = pool;
  }

  /** It keeps its values unless it has to grow. */
  take(length: number): Float32Array {
    if (this.#values.length < length) this.#values = allocateFloats(this.#pool, 2 ** Math.ceil(Math.log2(length)));
    return this.#values.subarray(0, length);
  }
}
