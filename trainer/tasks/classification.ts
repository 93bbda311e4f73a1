import type * as core from '@tensorflow/tfjs-core';
import type { Scores } from '../../src/config/metrics.ts';
import { fused } from '../models/layers/fused.ts';
import { withBinaryLogit } from './binary-logit.ts';
import type { TargetMismatch, Task, TaskKind, TaskSettings } from './task.ts';

/** Single-label classification. Each target is a class index, and the model outputs one logit per class, or only one for two classes. */
export const classification: TaskKind = {
  settings: ['labelSmoothing', 'classWeights'],

  create: (settings) =>
    withBinaryLogit({
      name: 'classification',
      metrics: ['accuracy', 'loss', 'error'],
      ...crossEntropy(settings, 'class'),
    }),
};

/** Next-token prediction (language modeling). The model outputs logits over the vocabulary at every position. */
export const nextToken: TaskKind = {
  settings: ['labelSmoothing'],

  create: (settings) => ({
    name: 'next-token',
    metrics: ['loss', 'accuracy', 'error'],
    ...crossEntropy(settings, 'token'),
  }),
};

function crossEntropy(settings: TaskSettings, targetName: string): Omit<Required<Task>, 'name' | 'metrics'> {
  return {
    loss: (logits, targets, gradient) => softmaxCrossEntropy(logits, targets, settings, gradient),
    lossOn: (core, logits, targets) => crossEntropyOn(core, logits, targets, settings),
    scores: scoreClasses,
    scoresOn: scoreClassesOn,
    checkTargets: (targets, outputs) => findInvalidClass(targets, outputs, targetName),
  };
}

/** Describes the first target that is not a valid class index, or returns null if all are valid. */
function findInvalidClass(targets: Float32Array, outputs: number, name: string): TargetMismatch | null {
  const classes = outputs / targets.length;
  for (let row = 0; row < targets.length; row++) {
    const target = targets[row]!;
    if (target >= 0 && target < classes && Number.isInteger(target)) continue;
    const problem = `${name} ${target} is out of range for a model with ${classes} outputs`;
    return { problem, hint: `use a model with one output for each ${name} of the data set` };
  }
  return null;
}

/**
 * Returns the mean softmax cross-entropy in nats. If `gradient` is given, fills it with (softmax - target) / count,
 * using one-hot targets with label smoothing.
 */
export function softmaxCrossEntropy(
  logits: Float32Array,
  targets: Float32Array,
  { labelSmoothing = 0, classWeights }: TaskSettings,
  gradient?: Float32Array,
): number {
  const count = targets.length;
  const classes = logits.length / count;
  const certain = 1 - labelSmoothing;
  const spread = labelSmoothing / classes;
  let loss = 0;
  for (let row = 0; row < count; row++) {
    const from = row * classes;
    const target = from + targets[row]!;
    const weight = classWeights === undefined ? 1 : classWeights[targets[row]!]!;
    let peak = -Infinity;
    for (let i = from; i < from + classes; i++) peak = Math.max(peak, logits[i]!);
    let total = 0;
    for (let i = from; i < from + classes; i++) total += Math.exp(logits[i]! - peak);
    let wanted = logits[target]!;
    if (spread > 0) {
      let sum = 0;
      for (let i = from; i < from + classes; i++) sum += logits[i]!;
      wanted = certain * wanted + spread * sum;
    }
    loss += weight * (Math.log(total) + peak - wanted);
    if (!gradient) continue;
    const scale = weight / (total * count);
    const rest = (weight * spread) / count;
    for (let i = from; i < from + classes; i++) gradient[i] = Math.exp(logits[i]! - peak) * scale - rest;
    gradient[target] = gradient[target]! - (weight * certain) / count;
  }
  return loss / count;
}

/** Computes `softmaxCrossEntropy` with TensorFlow.js operations. */
function crossEntropyOn(
  tensorflow: typeof core,
  logits: core.Tensor,
  targets: core.Tensor1D,
  { labelSmoothing = 0, classWeights }: TaskSettings,
): core.Tensor {
  const { add, cast, gather, logSoftmax, mean, mul, reshape, tensor1d } = tensorflow;
  const rows = reshape(logits, [targets.size, -1]);
  const plain = lossesOn(tensorflow, rows, targets);
  const losses =
    labelSmoothing === 0 ? plain : add(mul(plain, 1 - labelSmoothing), mul(mean(logSoftmax(rows), 1), -labelSmoothing));
  return mean(
    classWeights === undefined ? losses : mul(losses, gather(tensor1d([...classWeights]), cast(targets, 'int32'))),
  );
}

/** Returns the cross-entropy of each row. */
function lossesOn(tensorflow: typeof core, logits: core.Tensor, targets: core.Tensor1D): core.Tensor {
  const { cast, logSoftmax, mul, neg, oneHot, sum } = tensorflow;
  const fusedResult = fused(tensorflow, 'CrossEntropy', { logits, targets }, {});
  if (fusedResult) return fusedResult;
  const wanted = logits.shape[1] === 1 ? 1 : oneHot(cast(targets, 'int32'), logits.shape[1]!, 1, 0, 'float32');
  return neg(sum(mul(wanted, logSoftmax(logits)), 1));
}

function scoreClassesOn(tensorflow: typeof core, logits: core.Tensor, targets: core.Tensor1D): core.Tensor {
  const { argMax, cast, concat, equal, reshape } = tensorflow;
  const rows = reshape(logits, [targets.size, -1]);
  return concat([
    lossesOn(tensorflow, rows, targets),
    cast(equal(cast(argMax(rows, 1), 'float32'), targets), 'float32'),
  ]);
}

/** Sums the loss and counts correct and incorrect argmax predictions. Ties go to the lowest class index. */
export function scoreClasses(logits: Float32Array, targets: Float32Array): Required<Scores> {
  const classes = logits.length / targets.length;
  let correct = 0;
  for (let row = 0; row < targets.length; row++) {
    const from = row * classes;
    let best = from;
    for (let i = from + 1; i < from + classes; i++) if (logits[i]! > logits[best]!) best = i;
    if (best === from + targets[row]!) correct++;
  }
  const loss = softmaxCrossEntropy(logits, targets, {}) * targets.length;
  return { loss, accuracy: correct, error: targets.length - correct };
}
