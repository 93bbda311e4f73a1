import type { HalfConversion, HalfPart } from '../../peer/accumulator/vectors/hand-out.ts';
import { JOB_VALUES, type ReplicaWeights } from '../../peer/accumulator/vectors/replica-weights.ts';
import { fromHalves, type HalfPrecision } from '../../src/kernels/halves.ts';
import type { Job } from '../../src/kernels/job-pool.ts';
import { sliceOf } from '../../src/kernels/workspace.ts';
import { chunksOf } from '../../src/sum/delta.ts';
import type { SlicedTask } from '../../src/support/sliced-task.ts';
import type { SharedFile } from './shared-file.ts';

/** A range of a stage whose weights cross a device's bus as 16 bits. They have the same positions in its `halves`. */
export type HalfRun = readonly [low: number, high: number, precision: HalfPrecision];

export const widenJob: Job<HalfConversion, void> = {
  name: 'widen',
  run: ({ halves, floats, precision }) => fromHalves(floats, halves, precision),
};

/** Converts the 16-bit weights of one sync from and to the float32 in which the sidecar works. */
export class HalfRuns {
  readonly #weights: ReplicaWeights;
  readonly #file: SharedFile;
  readonly #parts: readonly HalfPart[];

  constructor(weights: ReplicaWeights, file: SharedFile, runs: readonly HalfRun[]) {
    const all = new Uint16Array(file.words.buffer);
    this.#weights = weights;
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
    return this.#weights.pool.forEach(this.#parts, widenJob, {
      prepare: ({ low, high, halves, precision }) => ({
        halves: this.#file.load(halves),
        floats: sliceOf(snapshot, low, high),
        precision,
      }),
    });
  }

  /** Writes the partition's next weights. Unlike their difference from the snapshot, they are exact in 16 bits. */
  narrow(offset: number): SlicedTask {
    return this.#weights.readHalves(this.#parts, offset, (halves) => this.#file.store(halves));
  }
}
