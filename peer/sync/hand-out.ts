import { addScaled, roundTo, toCorrection } from '../../src/kernels/elementwise.ts';
import type { Job } from '../../src/kernels/job-pool.ts';
import { releasePages } from '../../src/kernels/mapped-memory.ts';
import { nextWeights, type WeightParts } from '../../src/kernels/vectors.ts';
import type { SyncedTensor } from './synced-tensor.ts';

/** The buffer from which the training loop reads its next weights. */
export interface Destination {
  readonly values: Float32Array;
  /** If true, `values` holds a copy of the loop's weights, and is overwritten with the new weights minus that copy. */
  readonly isCorrection: boolean;
}

/** Computed weights, with the precision to round them to and the place to write them for the loop. */
export interface Finishing {
  readonly weights: Float32Array;
  readonly precision: SyncedTensor['precision'];
  readonly destination: Destination | null;
}

interface HandOutInput extends WeightParts, Finishing {
  readonly unit: number;
  /**
   * Whether to keep the pages of `start` mapped. If only a few rows are read, mapping the pages again at each sync
   * would take most of the time.
   */
  readonly keepsPages: boolean;
  /** A temporary offset to subtract from the weights, or null for none. */
  readonly setback: Float32Array | null;
}

/** Computes the weights that the loop trains on next ("hands them out"), for a part of one tensor. */
export const handOutJob: Job<HandOutInput, void> = {
  name: 'handOut',
  run(input) {
    const { weights, precision, destination, setback } = input;
    const isFused = destination?.isCorrection && precision === 'float32' && setback === null;
    nextWeights(weights, input, input.unit, isFused ? destination.values : null);
    if (!input.keepsPages) releasePages(input.start);
    if (setback !== null) addScaled(weights, setback, -1);
    if (!isFused) deliver(input);
  },
};

/** Rounds weights to the loop's precision, and writes them to `destination`. */
export function deliver({ weights, precision, destination }: Finishing): void {
  if (precision === 'bfloat16' || precision === 'float16') roundTo(precision, weights);
  if (destination?.isCorrection) toCorrection(destination.values, weights);
  else destination?.values.set(weights);
}
