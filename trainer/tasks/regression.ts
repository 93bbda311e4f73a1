import type { Task, TaskKind } from './task.ts';

/** Regression with mean squared error. The model has one output per target, on the same scale as the targets. */
export const regression: TaskKind = {
  settings: ['scale'],

  create({ scale = [1] }): Task {
    return {
      name: 'regression',
      metrics: ['loss', 'error'],
      loss: meanSquaredError,
      lossOn: ({ mean, reshape, square, sub }, outputs, targets) => mean(square(sub(reshape(outputs, [-1]), targets))),

      scores(outputs, targets) {
        let error = 0;
        for (let i = 0; i < targets.length; i++) {
          error += Math.abs(outputs[i]! - targets[i]!) * scale[i % scale.length]!;
        }
        return { loss: meanSquaredError(outputs, targets) * targets.length, error };
      },

      checkTargets(targets, outputs) {
        if (outputs !== targets.length) {
          const problem = `the model has ${outputs / targets.length} outputs per target`;
          return { problem, hint: 'use a model with one output for each value to predict' };
        }
        for (let i = 0; i < targets.length; i++) {
          if (Number.isFinite(targets[i])) continue;
          return { problem: `a target is ${targets[i]}`, hint: 'remove samples with missing or infinite targets' };
        }
        return null;
      },
    };
  },
};

/** Returns the mean squared error. If `gradient` is given, fills it with 2 * (output - target) / count. */
function meanSquaredError(outputs: Float32Array, targets: Float32Array, gradient?: Float32Array): number {
  const count = targets.length;
  let loss = 0;
  for (let i = 0; i < count; i++) {
    const difference = outputs[i]! - targets[i]!;
    loss += difference * difference;
    if (gradient) gradient[i] = (2 * difference) / count;
  }
  return loss / count;
}
