import { compress, type TensorCompression } from '../../../src/compression/named/compress.ts';
import { addScaled, roundTo, toCorrection } from '../../../src/kernels/elementwise.ts';
import { type HalfPrecision, toHalves } from '../../../src/kernels/halves.ts';
import type { Job } from '../../../src/kernels/job-pool.ts';
import { releasePages } from '../../../src/kernels/mapped-memory.ts';
import { dropPrunedSteps } from '../../../src/kernels/masks.ts';
import { nextWeights, type WeightParts } from '../../../src/kernels/vectors.ts';
import { chunksOf, type Range } from '../../../src/sum/delta.ts';
import type { SyncedTensor } from '../synced-tensor.ts';

/** This many weights stay in the cache from one kernel to the next. */
const STRIP = 2 ** 16;

/** The buffer from which the training loop reads its next weights. */
export interface Destination {
  readonly values: Float32Array;
  /** If true, `values` holds a copy of the loop's weights on input, and `new weights - that copy` on output. */
  readonly isCorrection: boolean;
}

/** The input of `deliver`: the computed weights, how to compress and round them, and the buffer to write them to. */
export interface Finishing {
  readonly weights: Float32Array;
  readonly precision: SyncedTensor['precision'];
  readonly destination: Destination | null;
  /** Null for dense weights. These begin at their tensor's entry `first`. */
  readonly compression: (TensorCompression & { readonly first: number }) | null;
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
    const { weights, precision, destination, shift, compression } = input;
    const isFused = destination?.isCorrection && precision === 'float32' && shift === null && compression === null;
    nextWeights(weights, input, input.unit, isFused ? destination.values : null);
    if (!input.keepsPages) releasePages(input.start);
    if (shift !== null) addScaled(weights, shift, -1);
    if (!isFused) deliver(input);
  },
};

/** Compresses weights, rounds them to the loop's precision, and writes them to `destination`. */
export function deliver({ weights, precision, destination, compression }: Finishing): void {
  for (const { low, high } of chunksOf({ low: 0, high: weights.length }, STRIP)) {
    const strip = weights.subarray(low, high);
    if (compression !== null) compress(strip, compression.first + low, compression);
    if (precision === 'bfloat16' || precision === 'float16') roundTo(precision, strip);
    if (destination?.isCorrection) toCorrection(destination.values.subarray(low, high), strip);
    else destination?.values.set(strip, low);
  }
}

/** A range of weights, and its place in a buffer of 16-bit values. */
export type HalfPart = Range & { readonly halves: Uint16Array; readonly precision: HalfPrecision };
export type HalfConversion = Omit<HalfPart, keyof Range> & { readonly floats: Float32Array };

export const narrowJob: Job<HalfConversion, void> = {
  name: 'narrow',
  run: ({ halves, floats, precision }) => toHalves(halves, floats, precision),
};

type PrunedSteps = Record<'into' | 'after' | 'before', Float32Array> & { readonly mask: Uint8Array | null };

export const prunedStepsJob: Job<PrunedSteps, void> = {
  name: 'prunedSteps',
  run: ({ into, after, before, mask }) => (mask ? dropPrunedSteps(into, after, before, mask) : into.set(after)),
};
