import { crossEntropyOn, scoreClasses, softmaxCrossEntropy, strayClass } from './classification.ts';
import type { Task, TaskKind } from './task.ts';

/** Next-token prediction (language modeling). The model outputs logits over the vocabulary at every position. */
export const nextToken: TaskKind = {
  settings: ['labelSmoothing'],

  create(settings): Task {
    return {
      name: 'next-token',
      metrics: ['loss', 'accuracy', 'error'],
      loss: (logits, targets, gradient) => softmaxCrossEntropy(logits, targets, settings, gradient),
      lossOn: (core, logits, targets) => crossEntropyOn(core, logits, targets, settings),
      scores: scoreClasses,
      misfit: (targets, outputs) => strayClass(targets, outputs, 'token'),
    };
  },
};
