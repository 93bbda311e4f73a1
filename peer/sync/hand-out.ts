import { addScaled, roundTo, toCorrection } from '../../src/kernels/elementwise.ts';
import type { Job } from '../../src/kernels/job-pool.ts';
import { releasePages } from '../../src/kernels/mapped-memory.ts';
import { nextWeights, type WeightParts } from '../../src/kernels/vectors.ts';
import type { SyncedTensor } from './synced-tensor.ts';

/** The buffer from which the training loop reads its next weights. */
export interface Destination {
  readonly values: Float32Array;
  /** If true, `values` holds a copy of the loop's weights on input, and `new weights - that copy` on output. */
  readonly isCorrection: boolean;
}

/** The input of `deliver`: the computed weights, the precision to round them to, and the buffer to write them to. */
export interface Finishing {
  readonly weights: Float32Array;
  readonly precision: SyncedTensor['precision'];
  readonly destination: Destination | null;
}

interface HandOutInput extends WeightParts, Finishing {
  readonly unit: number;
  /**
   * Whether to keep the memory pages of `start` mapped. Set if a sync reads only a few rows, because mapping the pages
   * again would then take most of the sync's time.
   */
  readonly keepsPages: boolean;
  /** A temporary offset to subtract from the weights, or null for none. */
  readonly shift: Float32Array | null;
}

/** Computes the loop's next weights for a part of one tensor. Giving these weights to the loop is "handing out". */
export const handOutJob: Job<HandOutInput, void> = {
  name: 'handOut',
  run(input) {
    const { weights, precision, destination, shift } = input;
    const isFused = destination?.isCorrection && precision === 'float32' && shift === null;
    nextWeights(weights, input, input.unit, isFused ? destination.values : null);
    if (!input.keepsPages) releasePages(input.start);
    if (shift !== null) addScaled(weights, shift, -1);
    if (!isFused) deliver(input);
  },
};

/** Rounds weights to the loop's precision, and writes them to `destination`. */
export function deliver({ weights, precision, destination }: Finishing): void {
  if (precision === 'bfloat16' || precision === 'float16') roundTo(precision, weights);
  if (destination?.isCorrection) toCorrection(destination.values, weights);
  else destination?.values.set(weights);
}
