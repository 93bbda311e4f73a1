import { nativeLoop } from '../../compute/native-loop.ts';
import { evenPruner, globalPruner } from './magnitude.ts';
import type { Pruner } from './pruner.ts';

/** Gradients further back than about so many count for little: what a weight is worth changes while a network learns. */
const MEMORY = 1_000;

/**
 * What the loss rises by without a weight, by the diagonal of its Hessian: half its curvature times the weight's square (LeCun, Denker,
 * Solla, Optimal Brain Damage, NIPS 1989). The mean square of its gradients, Fisher's information, stands in for the curvature. The root of
 * that orders weights alike.
 */
export const damagePruner: Pruner = {
  name: 'optimal-brain-damage',
  thresholds: globalPruner.thresholds,
  createJudge({ size }) {
    // Alike until there is a gradient: whoever has none yet prunes by magnitude.
    const squares = new Float32Array(size).fill(1);
    let gradients = 0;
    return {
      learn(_, gradient) {
        followSquares(squares, gradient, 1 / Math.min(++gradients, MEMORY));
      },
      writeWorths(parameters, into) {
        for (let i = 0; i < size; i++) into[i] = Math.abs(parameters[i]!) * Math.sqrt(squares[i]!);
      },
    };
  },
};

const followSquares = nativeLoop('followSquares', (means: Float32Array, values: Float32Array, share: number): void => {
  for (let i = 0; i < means.length; i++) means[i]! += share * (values[i]! ** 2 - means[i]!);
});

/**
 * Keeps what moves away from zero, whatever its size: the sum of weight times gradient, negated, over the run (Sanh, Wolf, Rush, Movement
 * Pruning, NeurIPS 2020). Weights that are pruned have stopped moving. Whoever has no gradient yet prunes by magnitude.
 */
export const movementPruner: Pruner = {
  name: 'movement',
  thresholds: evenPruner.thresholds,
  createJudge({ size, tensors }) {
    const movements = new Float32Array(size);
    let hasLearned = false;
    return {
      learn(weights, gradient) {
        hasLearned = true;
        for (let i = 0; i < size; i++) movements[i]! -= weights[i]! * gradient[i]!;
      },
      writeWorths(parameters, into) {
        if (!hasLearned) return into.set(parameters);
        for (const { offset, size } of tensors) {
          const own = movements.subarray(offset, offset + size);
          const deviation = Math.sqrt(own.reduce((sum, value) => sum + value ** 2, 0) / size) || 1;
          // In the same order, and above zero, where a share more or less is a step of the same size for all.
          for (let i = 0; i < size; i++) into[offset + i] = Math.exp(Math.max(-40, Math.min(40, own[i]! / deviation)));
        }
      },
    };
  },
};
