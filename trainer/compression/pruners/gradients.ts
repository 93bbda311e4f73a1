import { evenPruner, globalPruner } from '../../../src/compression/pruners/magnitude.ts';
import { nativeLoop } from '../../compute/native-loop.ts';
import type { Pruner } from './pruner.ts';

/** The averaging window in steps. It is limited because a weight's importance changes during training. */
const WINDOW = 1_000;

/**
 * Optimal Brain Damage (LeCun, Denker and Solla, NIPS 1989) estimates the loss increase from removing a weight as half
 * the Hessian diagonal times the squared weight. The mean squared gradient (Fisher information) approximates the
 * diagonal. The score is the square root of this estimate, which gives the same ranking.
 */
export const damagePruner: Pruner = {
  name: 'optimal-brain-damage',
  thresholds: globalPruner.thresholds,
  readsGradients: true,
  createScorer({ size }) {
    // Starting at 1 makes this magnitude pruning until the first gradient arrives.
    const squares = new Float32Array(size).fill(1);
    let gradients = 0;
    return {
      learn(_, gradient) {
        followSquares(squares, gradient, 1 / Math.min(++gradients, WINDOW));
      },
      writeScores(parameters, into) {
        for (let i = 0; i < size; i++) into[i] = Math.abs(parameters[i]!) * Math.sqrt(squares[i]!);
      },
    };
  },
};

const followSquares = nativeLoop('followSquares', (means: Float32Array, values: Float32Array, share: number): void => {
  for (let i = 0; i < means.length; i++) means[i]! += share * (values[i]! ** 2 - means[i]!);
});

/**
 * Movement pruning (Sanh, Wolf and Rush, NeurIPS 2020) keeps the weights that move away from zero, regardless of their
 * size. The score is the sum of -weight * gradient over the run, so it stops changing once a weight is pruned. Before
 * the first gradient, weights are pruned by magnitude.
 */
export const movementPruner: Pruner = {
  name: 'movement',
  thresholds: evenPruner.thresholds,
  readsGradients: true,
  createScorer({ size, tensors }) {
    const movements = new Float32Array(size);
    let hasLearned = false;
    return {
      learn(weights, gradient) {
        hasLearned = true;
        for (let i = 0; i < size; i++) movements[i]! -= weights[i]! * gradient[i]!;
      },
      writeScores(parameters, into) {
        if (!hasLearned) return into.set(parameters);
        for (const { offset, size } of tensors) {
          const own = movements.subarray(offset, offset + size);
          const deviation = Math.sqrt(own.reduce((sum, value) => sum + value ** 2, 0) / size) || 1;
          // The exponential preserves the order and makes scores positive, with a uniform hysteresis margin.
          for (let i = 0; i < size; i++) into[offset + i] = Math.exp(Math.max(-40, Math.min(40, own[i]! / deviation)));
        }
      },
    };
  },
};
