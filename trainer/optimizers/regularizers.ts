import type * as tfjs from '@tensorflow/tfjs-core';
import type { Layout, TensorSlot } from '../../src/config/variable-layout.ts';
import { addSigns } from '../../src/kernels/elementwise.ts';
import { addScaledColumns, columnSquares } from '../../src/kernels/matrices.ts';
import { lookUpRegistered } from '../../src/support/registered.ts';

/** A sparsity penalty that pulls weights toward zero during training, so that they can be pruned. */
export interface Regularizer {
  readonly name: string;
  /**
   * Adds the penalty's gradient for one weight tensor. A single small weight gets a gradient of magnitude `factor`.
   *
   * @param weights the weights at which the gradient was computed; pruned weights are zero and are not penalized
   */
  addGradient(gradient: Float32Array, weights: Float32Array, kernel: TensorSlot, factor: number): void;
  /** Returns the same gradient for a weight tensor on a device. */
  gradientOn(core: typeof tfjs, weights: tfjs.Tensor, factor: number): tfjs.Tensor;
}

/** A lower bound on a squared norm, to avoid division by zero. */
const MIN_SQUARES = 1e-30;

/** The L1 penalty, which pulls all weights toward zero equally. */
const l1: Regularizer = {
  name: 'l1',
  addGradient(gradient, weights, { offset, size }, factor) {
    addSigns(gradient.subarray(offset, offset + size), weights.subarray(offset, offset + size), factor);
  },
  gradientOn: ({ mul, sign }, weights, factor) => mul(sign(weights), factor),
};

/**
 * The Hoyer-Square penalty, (L1 norm / L2 norm)^2, which pushes small weights toward zero and large ones away from it
 * (Yang, Wen and Li, DeepHoyer, ICLR 2020). Its gradient is scaled to match that of L1 near zero.
 */
const hoyerSquare: Regularizer = {
  name: 'hoyer-square',
  addGradient(gradient, weights, { offset, size }, factor) {
    let sum = 0;
    let squares = 0;
    for (let i = offset; i < offset + size; i++) {
      sum += Math.abs(weights[i]!);
      squares += weights[i]! ** 2;
    }
    if (squares === 0) return;
    for (let i = offset; i < offset + size; i++) {
      const weight = weights[i]!;
      gradient[i]! += factor * (Math.sign(weight) - (weight * sum) / squares);
    }
  },
  gradientOn({ abs, div, maximum, mul, sign, square, sub, sum }, weights, factor) {
    const ratio = div(sum(abs(weights)), maximum(sum(square(weights)), MIN_SQUARES));
    return mul(sub(sign(weights), mul(weights, ratio)), factor);
  },
};

/**
 * Group lasso with one group per filter, which is a column of the weight matrix (Wen et al., Learning Structured
 * Sparsity in Deep Neural Networks, NIPS 2016).
 */
const groupLasso: Regularizer = {
  name: 'group-lasso',
  addGradient(gradient, weights, { offset, size, shape }, factor) {
    const columns = shape.at(-1)!;
    const kernel = weights.subarray(offset, offset + size);
    const squares = columnSquares(kernel, columns);
    // Scale by the square root of the group size, so that a filter of equal weights gets the same gradient as with L1.
    const pulls = squares.map((sum) => (sum === 0 ? 0 : factor * Math.sqrt(size / columns / sum)));
    addScaledColumns(gradient.subarray(offset, offset + size), kernel, pulls);
  },
  gradientOn({ maximum, mul, reshape, rsqrt, square, sum }, weights, factor) {
    const matrix = reshape(weights, [-1, weights.shape.at(-1)!]);
    const pulls = mul(rsqrt(maximum(sum(square(matrix), 0), MIN_SQUARES)), factor * Math.sqrt(matrix.shape[0]!));
    return reshape(mul(matrix, pulls), weights.shape);
  },
};

/** All regularizers, keyed by their `compression.regularizer` name. */
export const regularizers = new Map<string, Regularizer>(
  [l1, hoyerSquare, groupLasso].map((regularizer) => [regularizer.name, regularizer]),
);

export const DEFAULT_REGULARIZER = l1.name;

/** Looks up a regularizer. Throws CONFIG_INVALID if the name is unknown. */
export function regularizerOf(name = DEFAULT_REGULARIZER): Regularizer {
  return lookUpRegistered(regularizers, name, 'compression.regularizer');
}

/** Adds the regularizer's gradient for every weight matrix and convolution kernel. */
export function penalize(
  regularizer: Regularizer,
  gradient: Float32Array,
  weights: Float32Array,
  { layout, factor }: { readonly layout: Layout; readonly factor: number },
): void {
  if (factor === 0) return;
  for (const slot of layout.tensors) {
    if (slot.role === 'kernel') regularizer.addGradient(gradient, weights, slot, factor);
  }
}
