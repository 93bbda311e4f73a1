import type { LayersModel } from '@tensorflow/tfjs-layers';
import { expect, test } from 'vitest';
import { tf } from '../../../api/index.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';

type DenseLayer = ReturnType<typeof tf.layers.dense>;
const Dense = tf.layers.dense({ units: 1 }).constructor as new (options: object) => DenseLayer;
const OPTIONS = { inputShape: [3], units: 2, name: 'own', kernelInitializer: 'heNormal', activation: 'relu' };
const modelOf = (layer: DenseLayer): LayersModel => tf.sequential({ layers: [layer] });

test('a layer that overrides what its class computes is refused', () => {
  class Masked extends Dense {
    override call(...given: Parameters<DenseLayer['call']>) {
      return tf.mul(super.call(...given) as never, 0);
    }
  }
  class Derived extends Masked {}
  const patched = Object.assign(new Dense(OPTIONS), { call: (inputs: unknown) => inputs });
  for (const layer of [new Masked(OPTIONS), new Derived(OPTIONS), patched])
    expect(() => topologyOf(modelOf(layer))).toThrow(/layer own overrides the method call of Dense/);
});

test('an activation that does so is refused too', () => {
  const layer = new Dense(OPTIONS);
  Object.assign((layer as unknown as { activation: object }).activation, { apply: (inputs: unknown) => inputs });
  expect(() => topologyOf(modelOf(layer))).toThrow(/the activation of layer own overrides the method apply/);
});

test('a subclass that only presets options is accepted', () => {
  class Preset extends Dense {
    constructor() {
      super(OPTIONS);
    }
  }
  expect(topologyOf(modelOf(new Preset())).topology).toEqual(topologyOf(modelOf(new Dense(OPTIONS))).topology);
});
