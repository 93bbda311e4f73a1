import type { WeightSource } from '../../src/compression/named/tensor-compressor.ts';
import { inlinePool } from '../../src/kernels/job-pool.ts';

/** Offers weights to a `ReplicaCompressor`, as the initial weights of a run without updates. */
export function sourceOf(weights: Float32Array, pool = inlinePool): WeightSource {
  return {
    pool,
    termsOf: ({ low, high }) => ({
      start: weights.slice(low, high),
      sum: new Int32Array(high - low),
      unit: 1,
      residual: null,
    }),
  };
}
