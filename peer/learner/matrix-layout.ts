import type { Role } from '../../src/config/variable-layout.ts';
import { concatenate, type TensorLayout, type TensorSpec } from '../../src/sum/tensor-layout.ts';
import type { SyncedTensor } from '../accumulator/synced-tensor.ts';

/** Describes a learner's tensors to the sync. Layers have their outputs last, so a convolution becomes one matrix. */
export function matrixLayoutOf({
  tensors,
}: TensorLayout<TensorSpec & { readonly role?: Role }>): TensorLayout<SyncedTensor> {
  return concatenate(
    tensors.map(({ name, shape, size, role }): SyncedTensor => {
      if (role !== 'kernel') return { name, shape };
      // The last axis of a depthwise convolution is its multiplier, which is usually 1.
      const outputs = shape.findLast((side) => side > 1) ?? 1;
      return { name, shape: [size / outputs, outputs], outputAxis: 'last' };
    }),
  );
}
