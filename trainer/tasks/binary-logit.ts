import type * as core from '@tensorflow/tfjs-core';
import type { Task } from './task.ts';

/** Returns the logits of two classes for each single logit. Their softmax is its sigmoid. */
export function asTwoLogits(logits: Float32Array): Float32Array {
  const both = new Float32Array(2 * logits.length);
  for (const [row, logit] of logits.entries()) both[2 * row + 1] = logit;
  return both;
}

/** Lets a classification task take one logit per sample, which is that of the second of two classes. */
export function withBinaryLogit(task: Required<Task>): Task {
  const onDevice = ({ concat, reshape, zeros }: typeof core, logits: core.Tensor, { size }: core.Tensor) =>
    logits.size === size ? concat([zeros([size, 1]), reshape(logits, [size, 1])], 1) : logits;
  return {
    ...task,
    loss(logits, targets, gradient) {
      if (logits.length !== targets.length) return task.loss(logits, targets, gradient);
      const both = new Float32Array(2 * logits.length);
      const loss = task.loss(asTwoLogits(logits), targets, both);
      for (let row = 0; gradient !== undefined && row < logits.length; row++) gradient[row] = both[2 * row + 1]!;
      return loss;
    },
    lossOn: (tensorflow, logits, targets) => task.lossOn(tensorflow, onDevice(tensorflow, logits, targets), targets),
    scores: (logits, targets) => task.scores(logits.length === targets.length ? asTwoLogits(logits) : logits, targets),
    scoresOn: (tensorflow, logits, targets) =>
      task.scoresOn(tensorflow, onDevice(tensorflow, logits, targets), targets),
    checkTargets: (targets, outputs) => task.checkTargets(targets, Math.max(outputs, 2 * targets.length)),
  };
}
