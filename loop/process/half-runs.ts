import { fromHalves, type HalfPrecision, toHalves } from '../../src/kernels/halves.ts';
import type { Job, JobPool } from '../../src/kernels/job-pool.ts';
import { sliceOf } from '../../src/kernels/workspace.ts';
import { chunksOf, type Range } from '../../src/sum/delta.ts';
import type { SlicedTask } from '../../src/support/sliced-task.ts';
import type { SharedFile } from './shared-file.ts';

const JOB_VALUES = 2 ** 20;

/** A range of a stage whose weights cross a device's bus as 16 bits. They have the same positions in its `halves`. */
export type HalfRun = readonly [low: number, high: number, precision: HalfPrecision];

interface Conversion {
  readonly halves: Uint16Array;
  readonly floats: Float32Array;
  readonly precision: HalfPrecision;
}

export const widenJob: Job<Conversion, void> = {
  name: 'widen',
  run: ({ halves, floats, precision }) => fromHalves(floats, halves, precision),
};

export const narrowJob: Job<Conversion, void> = {
  name: 'narrow',
  run: ({ halves, floats, precision }) => toHalves(halves, floats, precision),
};

/** Converts the 16-bit weights of one sync from and to the float32 in which the sidecar works. */
export class HalfRuns {
  readonly #pool: JobPool;
  readonly #file: SharedFile;
  readonly #parts: readonly (Range & Omit<Conversion, 'floats'>)[];

  constructor(pool: JobPool, file: SharedFile, runs: readonly HalfRun[]) {
    const all = new Uint16Array(file.words.buffer);
    this.#pool = pool;
    this.#file = file;
    this.#parts = runs.flatMap(([low, high, precision]) =>
      chunksOf({ low, high }, JOB_VALUES).map((part) => ({
        ...part,
        precision,
        halves: sliceOf(all, part.low, part.high),
      })),
    );
  }

  /** Completes the stage's snapshot. */
  widen(snapshot: Float32Array): SlicedTask {
    return this.#pool.forEach(this.#parts, widenJob, {
      prepare: ({ low, high, halves, precision }) => ({
        halves: this.#file.load(halves),
        floats: sliceOf(snapshot, low, high),
        precision,
      }),
    });
  }

  /** Writes the partition's next weights. Unlike their difference from the snapshot, they are exact in 16 bits. */
  narrow(weights: Float32Array): SlicedTask {
    return this.#pool.forEach(this.#parts, narrowJob, {
      prepare: ({ low, high, halves, precision }) => ({ halves, floats: sliceOf(weights, low, high), precision }),
      conclude: (_, { halves }) => this.#file.store(halves),
    });
  }
}
