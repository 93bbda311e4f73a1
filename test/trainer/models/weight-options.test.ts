import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { tf } from '../../../api/index.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { network } from '../../../trainer/models/network.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { resolveScenario } from '../../../trainer/resolver/define-scenario.ts';
import { modelOf } from '../../../trainer/resolver/model.ts';

const VECTOR = { name: 'own', inputShape: [4] };
const IMAGE = { name: 'own', inputShape: [4, 4, 1], kernelSize: 2 };
const TABLE = { ...VECTOR, inputDim: 5, outputDim: 2 };
const { layers } = tf;

const topologyWith = (layer: ReturnType<typeof tf.sequential>['layers'][number]) =>
  topologyOf(tf.sequential({ layers: [layer] })).topology;

test.each([
  ['dense', { ...VECTOR, units: 2 }, 'kernelRegularizer'],
  ['embedding', TABLE, 'embeddingsRegularizer'],
  ['embedding', TABLE, 'embeddingsConstraint'],
  ['prelu', VECTOR, 'alphaRegularizer'],
  ['prelu', VECTOR, 'alphaConstraint'],
  ['depthwiseConv2d', IMAGE, 'depthwiseRegularizer'],
  ['depthwiseConv2d', IMAGE, 'depthwiseConstraint'],
  ['separableConv2d', { ...IMAGE, filters: 2 }, 'pointwiseRegularizer'],
  ['batchNormalization', VECTOR, 'gammaConstraint'],
  ['layerNormalization', VECTOR, 'betaRegularizer'],
] as const)('a %s layer of TensorFlow.js is refused with %j and a %s', (kind, options, option) => {
  const build = (more: object) => topologyWith(layers[kind]({ ...options, ...more } as never));
  expect(() => build({})).not.toThrow();
  const value = option.endsWith('Regularizer') ? tf.regularizers.l2() : tf.constraints.nonNeg();
  const named = option.replace(/[A-Z]/, '_?$&');
  expect(() => build({ [option]: value })).toThrow(new RegExp(`layer own .* ${named}.*; remove ${named}`, 'i'));
});

test('so is a layer of a network', () => {
  const model = network([4, 4], ({ MultiHeadAttention }, x) =>
    MultiHeadAttention(x, { numHeads: 1, keyDim: 4, kernelRegularizer: 'l2' }),
  );
  expect(() => topologyOf(model)).toThrow(/\(MultiHeadAttention\) has the option kernel_regularizer.*weightDecay/);
});

test('a normal initializer sets the scale of the initial weights', () => {
  const deviationOf = (layer: ReturnType<typeof tf.sequential>['layers'][number]) =>
    modelSpecOf(topologyWith(layer)).layout.tensors[0]!.initializer.deviation;
  const normal = tf.initializers.randomNormal({ stddev: 0.003 });
  expect(deviationOf(layers.dense({ ...VECTOR, units: 2 }))).toBe(Math.sqrt(2 / 4));
  expect(deviationOf(layers.dense({ ...VECTOR, units: 2, kernelInitializer: normal }))).toBe(0.003);
  expect(deviationOf(layers.embedding({ ...TABLE, embeddingsInitializer: normal }))).toBe(0.003);
  expect(deviationOf(layers.depthwiseConv2d({ ...IMAGE, depthwiseInitializer: normal }))).toBe(0.003);
  const kernelInitializer = tf.initializers.truncatedNormal({ stddev: 2, seed: 1 });
  const drawn = kernelInitializer.apply([100, 100]).dataSync() as Float32Array;
  const deviation = Math.hypot(...drawn) / 100;
  expect(deviationOf(layers.dense({ ...VECTOR, units: 2, kernelInitializer }))).toBeCloseTo(deviation, 1);
});

test('particular initial values are refused unless the run starts from them', async () => {
  const modelWith = (options: object, start: string | null) => {
    const stack = [layers.dense({ ...VECTOR, units: 2, ...options }), layers.batchNormalization(), layers.prelu()];
    return modelOf(
      resolveScenario({ name: 'own', model: tf.sequential({ layers: stack }), start, limits: { samples: 100 } }),
      '.',
    );
  };
  await modelWith({}, null);
  for (const options of [{ biasInitializer: 'ones' }, { kernelInitializer: 'zeros' }]) {
    await expect(modelWith(options, null)).rejects.toThrow("set start to 'weights'");
    await modelWith(options, 'weights');
  }
});

test('so are those of a network and of a model.json', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'initializers-'));
  const resolved = (model: string | ReturnType<typeof network>) =>
    modelOf(resolveScenario({ name: 'own', model, limits: { samples: 100 } }), folder.path);
  const networkWith = (biasInitializer: unknown) =>
    network([4], ({ Dense }, x) => Dense(x, { units: 2, biasInitializer: biasInitializer as string }));
  await resolved(networkWith('zeros'));
  for (const given of ['ones', tf.initializers.constant({ value: 2 })])
    await expect(resolved(networkWith(given))).rejects.toThrow('remove bias_initializer');

  const fileWith = (kernelInitializer: string) => {
    const model = tf.sequential({ layers: [layers.dense({ ...VECTOR, units: 4, kernelInitializer })] });
    writeFileSync(join(folder.path, 'model.json'), model.toJSON() as string);
    return 'model.json';
  };
  await resolved(fileWith('heNormal'));
  await expect(resolved(fileWith('identity'))).rejects.toThrow('remove kernel_initializer');
});
