import { nativeLoop } from '../../compute/native-loop.ts';
import type { Layout } from '../../models/layout.ts';
import { registered } from '../../support/registered.ts';
import type { Regularizer } from './regularizer.ts';

/** All weights alike. */
const l1: Regularizer = {
  name: 'l1',
  pull(gradient, weights, { offset, size }, factor) {
    addSigns(gradient.subarray(offset, offset + size), weights.subarray(offset, offset + size), factor);
  },
};

const addSigns = nativeLoop('addSigns', (into: Float32Array, weights: Float32Array, factor: number): void => {
  for (let i = 0; i < into.length; i++) into[i]! += factor * Math.sign(weights[i]!);
});

/**
 * Small weights toward zero and large ones away from it, so that few are left to do the work: the squared sum of magnitudes over the sum
 * of squares (Yang, Wen, Li, DeepHoyer, ICLR 2020), its gradient scaled to that of L1 at zero.
 */
const hoyerSquare: Regularizer = {
  name: 'hoyer-square',
  pull(gradient, weights, { offset, size }, factor) {
    let [sum, squares] = [0, 0];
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
};

/** All of a filter, a column of its kernel, together (Wen et al., Learning Structured Sparsity in Deep Neural Networks, NIPS 2016). */
const groupLasso: Regularizer = {
  name: 'group-lasso',
  pull(gradient, weights, { offset, size, shape }, factor) {
    const columns = shape.at(-1)!;
    const squares = new Float64Array(columns);
    const kernel = weights.subarray(offset, offset + size);
    addColumnSquares(squares, kernel);
    // The norm of a larger group counts for more: a filter of equal weights feels what each would feel on its own.
    const pulls = squares.map((sum) => (sum === 0 ? 0 : factor * Math.sqrt(size / columns / sum)));
    addScaledColumns(gradient.subarray(offset, offset + size), kernel, pulls);
  },
};

const addColumnSquares = nativeLoop('addColumnSquares', (into: Float64Array, matrix: Float32Array): void => {
  for (let i = 0; i < matrix.length; i++) into[i % into.length]! += matrix[i]! ** 2;
});

const addScaledColumns = nativeLoop(
  'addScaledColumns',
  (into: Float32Array, matrix: Float32Array, factors: Float64Array): void => {
    for (let i = 0; i < into.length; i++) into[i]! += factors[i % factors.length]! * matrix[i]!;
  },
);

/** All regularizers, by the name that `compression.regularizer` gives. */
export const regularizers = new Map<string, Regularizer>(
  [l1, hoyerSquare, groupLasso].map((regularizer) => [regularizer.name, regularizer]),
);

/** Where a manifest names none. */
export const DEFAULT_REGULARIZER = l1.name;

/** Throws CONFIG_INVALID where there is none of that name. */
export function regularizerOf(name = DEFAULT_REGULARIZER): Regularizer {
  return registered(regularizers, name, 'compression.regularizer');
}

/** Lets a regularizer pull at all kernels. */
export function penalize(
  regularizer: Regularizer,
  gradient: Float32Array,
  weights: Float32Array,
  { layout, factor }: { readonly layout: Layout; readonly factor: number },
): void {
  if (factor === 0) return;
  for (const slot of layout.tensors) {
    if (slot.role === 'kernel') regularizer.pull(gradient, weights, slot, factor);
  }
}
