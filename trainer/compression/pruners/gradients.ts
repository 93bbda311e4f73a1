import { averageSquares } from '../../../src/kernels/elementwise.ts';
import { prunerFrom } from './defined.ts';

/** The averaging window in steps. It is limited because a weight's importance changes during training. */
const WINDOW = 1_000;

/**
 * Optimal Brain Damage (LeCun, Denker and Solla, NIPS 1989) estimates the loss increase from removing a weight as half
 * the Hessian diagonal times the squared weight. The mean squared gradient (Fisher information) approximates the
 * diagonal. The score is the square root of this estimate, which gives the same ranking.
 */
export const damagePruner = prunerFrom({
  name: 'optimal-brain-damage',
  // Starting at 1 makes this magnitude pruning until the first gradient arrives.
  createState: (size) => ({ squares: new Float32Array(size).fill(1), gradients: 0 }),
  update: (_, gradient, { state }) => averageSquares(state.squares, gradient, 1 / Math.min(++state.gradients, WINDOW)),
  score: (weights, { state }) => weights.map((weight, i) => Math.abs(weight) * Math.sqrt(state.squares[i]!)),
});

/**
 * Movement pruning (Sanh, Wolf and Rush, NeurIPS 2020) keeps the weights that move away from zero, regardless of their
 * size. The score is the sum of -weight * gradient over the run, so it stops changing once a weight is pruned. Before
 * the first gradient, weights are pruned by magnitude.
 */
export const movementPruner = prunerFrom({
  name: 'movement',
  scope: 'tensor',
  createState: (size) => ({ movements: new Float32Array(size), hasLearned: false }),
  update(weights, gradient, { state }) {
    const { movements } = state;
    state.hasLearned = true;
    for (let i = 0; i < movements.length; i++) movements[i]! -= weights[i]! * gradient[i]!;
  },
  score(weights, { state: { movements, hasLearned } }) {
    if (!hasLearned) return weights.map(Math.abs);
    const deviation = Math.sqrt(movements.reduce((sum, value) => sum + value ** 2, 0) / movements.length) || 1;
    // The exponential preserves the order and makes scores positive, with a uniform hysteresis margin.
    return movements.map((movement) => Math.exp(Math.max(-40, Math.min(40, movement / deviation))));
  },
});
