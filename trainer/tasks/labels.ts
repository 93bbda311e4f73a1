import type { Scores } from '../../src/config/metrics.ts';
import type { Task, TaskKind } from './task.ts';

/** Multi-label classification. Each target is 0 or 1, and the model outputs one logit per label. */
export const labels: TaskKind = {
  settings: [],

  create(): Task {
    return {
      name: 'labels',
      metrics: ['accuracy', 'loss', 'error'],
      loss: sigmoidCrossEntropy,
      // Binary cross-entropy with logits: softplus(x) - x * target.
      lossOn: ({ mean, mul, reshape, softplus, sub }, logits, targets) => {
        const row = reshape(logits, [-1]);
        return mean(sub(softplus(row), mul(row, targets)));
      },
      scores: scoreLabels,

      checkTargets(targets, outputs) {
        if (outputs !== targets.length) {
          const problem = `the model has ${outputs / targets.length} outputs per label`;
          return { problem, hint: 'use a model with one output for each label of the data set' };
        }
        for (let i = 0; i < targets.length; i++) {
          if (targets[i] === 0 || targets[i] === 1) continue;
          return {
            problem: `label ${targets[i]} is not 0 or 1`,
            hint: 'use 1 if a label applies and 0 if it does not',
          };
        }
        return null;
      },
    };
  },
};

/** Returns the mean binary cross-entropy in nats. If `gradient` is given, fills it with (sigmoid - target) / count. */
function sigmoidCrossEntropy(logits: Float32Array, targets: Float32Array, gradient?: Float32Array): number {
  const count = targets.length;
  let loss = 0;
  for (let i = 0; i < count; i++) {
    const logit = logits[i]!;
    // The exponent is never positive, so this cannot overflow.
    const power = Math.exp(-Math.abs(logit));
    loss += Math.max(logit, 0) - logit * targets[i]! + Math.log1p(power);
    if (gradient) gradient[i] = ((logit < 0 ? power : 1) / (1 + power) - targets[i]!) / count;
  }
  return loss / count;
}

/** Sums the loss and counts correct and incorrect labels, using a probability threshold of 0.5. */
function scoreLabels(logits: Float32Array, targets: Float32Array): Scores {
  let correct = 0;
  for (let i = 0; i < targets.length; i++) if (logits[i]! > 0 === targets[i]! > 0) correct++;
  const loss = sigmoidCrossEntropy(logits, targets) * targets.length;
  return { loss, accuracy: correct, error: targets.length - correct };
}
