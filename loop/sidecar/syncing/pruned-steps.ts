import type { LoopWeights } from '../../../peer/sync/loop-weights.ts';
import type { Job } from '../../../src/kernels/job-pool.ts';
import { dropPrunedSteps } from '../../../src/kernels/masks.ts';
import { chunksOf } from '../../../src/sum/delta.ts';
import { type TensorLayout, tensorSlices } from '../../../src/sum/tensor-layout.ts';
import type { SlicedTask } from '../../../src/support/sliced-task.ts';

const JOB_VALUES = 2 ** 20;

export const prunedStepsJob: Job<
  Record<'into' | 'after' | 'before', Float32Array> & { mask: Uint8Array | null },
  void
> = {
  name: 'prunedSteps',
  run({ into, after, before, mask }) {
    if (mask === null) into.set(after);
    else dropPrunedSteps(into, after, before, mask);
  },
};

/** Copies a chunk of the loop's weights to memory of the pool, but without the steps of those that were pruned. */
export function copyWithoutPrunedSteps(
  weights: LoopWeights,
  layout: TensorLayout,
  { uploaded, offset }: { readonly uploaded: Float32Array; readonly offset: number },
  into: Float32Array,
): SlicedTask {
  const slices = [...tensorSlices(layout, { low: offset, high: offset + uploaded.length })];
  const parts = slices.flatMap(({ tensor, ...slice }) =>
    chunksOf(slice, JOB_VALUES).map((part) => ({ tensor, ...part })),
  );
  return weights.pool.forEach(parts, prunedStepsJob, {
    prepare: ({ tensor, low, high }) => ({
      into: into.subarray(low - offset, high - offset),
      after: uploaded.subarray(low - offset, high - offset),
      before: weights.handedOut(low, high - low),
      mask: weights.compressor?.compressionOf(tensor.name).mask?.subarray(low - tensor.offset) ?? null,
    }),
  });
}
