import type { TensorSlot } from '../../models/layout.ts';

/** Pulls weights to zero while they learn, until they are of so little use that they are pruned. */
export interface Regularizer {
  readonly name: string;
  /**
   * Adds to the gradient what pulls a kernel's weights. A small weight on its own feels `factor`.
   *
   * @param weights where the gradient was taken; what is pruned there is zero, and not pulled
   */
  pull(gradient: Float32Array, weights: Float32Array, kernel: TensorSlot, factor: number): void;
}
