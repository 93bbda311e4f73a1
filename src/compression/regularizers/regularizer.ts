import type { TensorSlot } from '../../models/layout.ts';

/** A sparsity penalty that pulls weights toward zero during training, so that they can be pruned. */
export interface Regularizer {
  readonly name: string;
  /**
   * Adds the penalty's gradient for one weight tensor. A single small weight gets a gradient of magnitude `factor`.
   *
   * @param weights the weights at which the gradient was computed; pruned weights are zero and are not penalized
   */
  pull(gradient: Float32Array, weights: Float32Array, kernel: TensorSlot, factor: number): void;
}
