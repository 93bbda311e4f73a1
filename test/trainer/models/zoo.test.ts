import {
  model as functional,
  input,
  type LayersModel,
  layers,
  type SymbolicTensor,
  sequential,
} from '@tensorflow/tfjs-layers';
import { beforeAll, describe, expect, it } from 'vitest';
import { isFailure } from '../../../src/support/errors.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { topologyOf, zooNames } from '../../../trainer/models/zoo.ts';
import { useCpuBackend } from '../../support/cpu-backend.ts';

function refused(action: () => unknown): string | undefined {
  try {
    action();
  } catch (error) {
    if (isFailure(error, 'CONFIG_INVALID')) return (error.failure as { field: string }).field;
    throw error;
  }
  return undefined;
}

describe('zoo', () => {
  it('holds LeNet-300-100 in its known size', () => {
    const { name, topology } = topologyOf('lenet-300-100');
    const { layout, outputShape, inputShape } = modelSpecOf(topology);
    expect(name).toBe('lenet-300-100');
    expect(layout.size).toBe(266_610);
    expect([inputShape, outputShape]).toEqual([[784], [10]]);
    expect(layout.tensors.map((tensor) => [tensor.name, tensor.role, tensor.offset])).toEqual([
      ['dense_1/kernel', 'kernel', 0],
      ['dense_1/bias', 'bias', 235_200],
      ['dense_2/kernel', 'kernel', 235_500],
      ['dense_2/bias', 'bias', 265_500],
      ['dense_3/kernel', 'kernel', 265_600],
      ['dense_3/bias', 'bias', 266_600],
    ]);
  });

  it('holds the LeNet-5 of Caffe in its known size', () => {
    const { layout, outputShape, inputShape, multiplyAdds } = modelSpecOf(topologyOf('lenet-5').topology);
    expect([layout.size, multiplyAdds]).toEqual([431_080, 2_293_000]);
    expect([inputShape, outputShape]).toEqual([[28, 28, 1], [10]]);
    expect(layout.tensors.filter(({ role }) => role === 'kernel').map(({ name, shape }) => [name, shape])).toEqual([
      ['conv2d_1/kernel', [5, 5, 1, 20]],
      ['conv2d_2/kernel', [5, 5, 20, 50]],
      ['dense_1/kernel', [800, 500]],
      ['dense_2/kernel', [500, 10]],
    ]);
  });

  it.each([
    ['cifar10-cnn', 33_834],
    ['cifar10-cnn-256', 288_554],
  ])('holds %s, which one core can train', (name, size) => {
    const { layout, outputShape, inputShape, multiplyAdds } = modelSpecOf(topologyOf(name).topology);
    expect([layout.size, inputShape, outputShape]).toEqual([size, [32, 32, 3], [10]]);
    expect(multiplyAdds).toBeLessThanOrEqual(3.1e6);
  });

  it('holds resnet-8, a third of the work of resnet-20', () => {
    const [small, usual] = ['resnet-8', 'resnet-20'].map((name) => modelSpecOf(topologyOf(name).topology));
    expect(small!.layout.size).toBe(78_714);
    expect(small!.multiplyAdds / usual!.multiplyAdds).toBeCloseTo(0.3, 1);
  });

  it('is in canonical form, so reading it again changes nothing', () => {
    for (const name of zooNames) {
      const { topology } = topologyOf(name);
      expect(modelSpecOf(JSON.parse(JSON.stringify(topology))).topology).toEqual(topology);
    }
  });

  it('refuses other names', () => expect(refused(() => topologyOf('lenet-6'))).toBe('model'));
});

describe('topologyOf a LayersModel', () => {
  beforeAll(() => useCpuBackend());

  const build = () =>
    sequential({
      layers: [
        layers.flatten({ inputShape: [4, 4, 1] }),
        layers.dense({ units: 5 }),
        layers.reLU(),
        layers.dense({ units: 3, activation: 'softmax' }),
      ],
    });

  it('does not depend on what the process built before', () => {
    const first = topologyOf(build());
    build();
    expect(topologyOf(build())).toEqual(first);
    expect(first.name).toBe('sequential');
  });

  it('removes a final softmax in any form', () => {
    const [own, activation, layer] = [
      sequential({ layers: [layers.dense({ units: 3, inputShape: [4], activation: 'softmax' })] }),
      sequential({
        layers: [layers.dense({ units: 3, inputShape: [4] }), layers.activation({ activation: 'softmax' })],
      }),
      sequential({ layers: [layers.dense({ units: 3, inputShape: [4] }), layers.softmax()] }),
    ].map((model) => JSON.stringify(topologyOf(model).topology));
    expect([own, activation, layer].join()).not.toContain('softmax');
    expect(own).toBe(layer);
  });

  it('accepts a functional model and converts a chain to Sequential', () => {
    const start = input({ shape: [4] });
    const hidden = layers.dense({ units: 4 }).apply(start) as SymbolicTensor;
    const straight = functional({ inputs: start, outputs: layers.dense({ units: 3 }).apply(hidden) as SymbolicTensor });
    const around = layers.add().apply([start, hidden]) as SymbolicTensor;
    const branched = functional({ inputs: start, outputs: layers.dense({ units: 3 }).apply(around) as SymbolicTensor });
    const plain = sequential({ layers: [layers.dense({ units: 4, inputShape: [4] }), layers.dense({ units: 3 })] });
    expect(topologyOf(straight).topology).toEqual(topologyOf(plain).topology);
    expect(topologyOf(branched).topology.class_name).toBe('Functional');
  });

  it('lays parameters out as TensorFlow.js orders its weights', () => {
    const model: LayersModel = build();
    const { layout } = modelSpecOf(topologyOf(model).topology);
    expect(layout.tensors.map(({ shape }) => shape)).toEqual(model.weights.map(({ shape }) => shape));
  });
});
