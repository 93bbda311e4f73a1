import { describe, expect, test } from 'vitest';
import { isFailure } from '../../../../src/support/errors.ts';
import { MAX_TOPOLOGY_BYTES, packTopology, unpackTopology } from '../../../../trainer/formats/mur/packed-topology.ts';
import { MAX_LAYERS } from '../../../../trainer/models/layer-graph.ts';
import { modelSpecOf, type Topology } from '../../../../trainer/models/model-spec.ts';
import { topologyOf, zooNames } from '../../../../trainer/models/zoo.ts';

const chain = (shape: readonly number[], ...layers: readonly (readonly [string, object])[]) => {
  const input = { class_name: 'InputLayer', config: { batch_input_shape: [null, ...shape] } };
  const others = layers.map(([class_name, config]) => ({ class_name, config }));
  return modelSpecOf({ class_name: 'Sequential', config: { layers: [input, ...others] } }).topology;
};

/** Each layer type, with default settings and with every setting changed. */
const everything = chain(
  [24, 24, 3],
  ['Conv2D', { filters: 4, kernel_size: 3 }],
  [
    'Conv2D',
    { filters: 6, kernel_size: [3, 2], strides: [2, 1], padding: 'same', activation: 'tanh', use_bias: false },
  ],
  ['MaxPooling2D', {}],
  ['MaxPooling2D', { pool_size: [2, 1], strides: [1, 1], padding: 'same' }],
  ['AveragePooling2D', { pool_size: 2, strides: 1 }],
  ['ReLU', {}],
  ['ReLU', { max_value: 6 }],
  ['LeakyReLU', {}],
  ['LeakyReLU', { alpha: 0.1 }],
  ['ELU', {}],
  ['Activation', { activation: 'linear' }],
  ['Activation', { activation: 'selu' }],
  ['GlobalAveragePooling2D', {}],
  ['Reshape', { target_shape: [2, 3] }],
  ['Flatten', {}],
  ['Dense', { units: 5 }],
  ['Dense', { units: 7, activation: 'relu', use_bias: false }],
);

describe('a packed topology', () => {
  test.each<[string, Topology]>([
    ...zooNames.map((name): [string, Topology] => [name, topologyOf(name).topology]),
    ['one of many kinds of layers', everything],
  ])('gives the same canonical topology back: %s', (_name, topology) => {
    expect(unpackTopology(packTopology(topology)).topology).toEqual(topology);
  });

  test('takes few bytes', () => {
    expect(packTopology(topologyOf('lenet-300-100').topology).length).toBeLessThan(30);
    expect(packTopology(topologyOf('lenet-5').topology).length).toBeLessThan(45);
  });

  test('has room for the deepest model', () => {
    const settings = { filters: 10, kernel_size: [13, 15], strides: [11, 12], padding: 'same', use_bias: false };
    const layers = Array.from(
      { length: MAX_LAYERS - 3 },
      () => ['Conv2D', { ...settings, activation: 'softplus' }] as const,
    );
    const packed = packTopology(chain([24, 24, 3], ...layers, ['Flatten', {}], ['Dense', { units: 2 }]));
    expect(packed.length).toBeLessThan(MAX_TOPOLOGY_BYTES);
    expect(unpackTopology(packed).topology.config.layers).toHaveLength(MAX_LAYERS);
  });

  test.each([
    ['nothing', ''],
    ['a word of a later version', '[[784]\xff]'],
    ['no JSON', '[[784]'],
    ['no list', '{"0":1}'],
    ['no shape', '[784,["Dense",{"units":10}]]'],
    ['no layers', '[[784]]'],
    ['a layer of no class', '[[784],7]'],
    ['an unknown class', '[[784],["Lambda",{}]]'],
    ['too many parameters', '[[65536],["Dense",{"units":65536}]]'],
    ['a list in a list in a list', `[${'['.repeat(30_000)}${']'.repeat(30_000)}]`],
    ['more layers than a model has', `[[784]${',1'.repeat(MAX_LAYERS)}]`],
  ])('of %s is rejected with a code', (_what, text) => {
    const error = (() => {
      try {
        return unpackTopology(Buffer.from(text, 'latin1'));
      } catch (thrown) {
        return thrown;
      }
    })();
    expect(isFailure(error)).toBe(true);
  });
});
