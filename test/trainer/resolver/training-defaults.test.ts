import { afterAll, describe, expect, test } from 'vitest';
import { zooTraining } from '../../../trainer/models/zoo.ts';
import { resolveScenario } from '../../../trainer/resolver/define-scenario.ts';

const trainingOf = (training?: unknown, model = 'mlp-100') =>
  resolveScenario({ name: 'a', model, training, target: { value: 0.9 }, limits: { samples: 1000 } }).training;

describe('where a scenario does not say how to train', () => {
  test('the optimizer tells', () => {
    expect(trainingOf()).toMatchObject({ optimizer: 'sgd', learningRate: 0.1, weightDecay: 0, warmup: 0 });
    expect(trainingOf({ optimizer: 'adamw' })).toMatchObject({
      learningRate: 0.003,
      weightDecay: 0.1,
      warmup: 0.05,
      momentum: 0.9,
    });
    expect(trainingOf({ optimizer: 'adamw', weightDecay: 0, learningRate: undefined })).toMatchObject({
      learningRate: 0.003,
      weightDecay: 0,
    });
  });

  test('and before it the model, unless another optimizer is named', () => {
    zooTraining.set('lenet-5', { optimizer: 'adamw', learningRate: 0.01, clipNorm: 2 });
    afterAll(() => zooTraining.delete('lenet-5'));
    const usual = { optimizer: 'adamw', learningRate: 0.01, clipNorm: 2, weightDecay: 0.1 };
    expect(trainingOf(undefined, 'lenet-5')).toMatchObject(usual);
    expect(trainingOf({ optimizer: 'adamw', clipNorm: null }, 'lenet-5')).toMatchObject({ ...usual, clipNorm: null });
    expect(trainingOf({ optimizer: 'sgd' }, 'lenet-5')).toMatchObject({
      learningRate: 0.1,
      clipNorm: null,
      weightDecay: 0,
    });
  });

  test('what is no section, or names what nobody knows, is still refused', () => {
    for (const training of [7, null, 'adamw']) expect(() => trainingOf(training)).toThrow(/^training: /);
    expect(() => trainingOf({ optimizer: 'rmsprop' })).toThrow(/^training.optimizer: .*"adamw"/);
    expect(() => trainingOf({ optimizer: 5 })).toThrow(/^training.optimizer: /);
  });
});
