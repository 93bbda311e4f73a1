import { describe, expect, test } from 'vitest';
import { modelDifference } from '../../../trainer/models/model-difference.ts';

const layer = (class_name: string, config: object = {}) => ({ class_name, config });
const dense = (units: number, config: object = {}) => layer('Dense', { units, ...config });
const conv = (config: object = {}) => layer('Conv2D', { filters: 2, kernel_size: 3, ...config });
const flat = layer('Flatten');
const chain = (shape: number[], ...layers: object[]) => ({
  class_name: 'Sequential',
  config: { layers: [layer('InputLayer', { batch_input_shape: [null, ...shape] }), ...layers] },
});
const between = (one: object, other: object) => modelDifference([one, other], ['here', 'there']);

describe('two models are the same', () => {
  test.each([
    ['with a softmax at the end or without', dense(3, { activation: 'softmax' }), dense(3)],
    ['with an activation in a layer or behind it', dense(3, { activation: 'relu' }), [dense(3), layer('ReLU')]],
    ['with a slope in 32 bits', layer('LeakyReLU', { alpha: Math.fround(0.1) }), layer('LeakyReLU', { alpha: 0.1 })],
    ['whatever their regularizers were called', dense(3, { name: 'one' }), dense(3, { name: 'other' })],
  ])('%s', (_name, one, other) => {
    const last = _name.includes('softmax') ? [] : [dense(2)];
    expect(between(chain([4], ...[one].flat(), ...last), chain([4], ...[other].flat(), ...last))).toBeNull();
  });

  test('if the input is flat or is flattened by a layer', () => {
    expect(between(chain([2, 2], flat, dense(3)), chain([4], dense(3)))).toBeNull();
  });
});

describe('the first difference is reported', () => {
  const image = (...layers: object[]) => chain([8, 8, 1], ...layers, flat, dense(2));
  test.each([
    [
      chain([4], dense(3, { activation: 'sigmoid' }), dense(2)),
      chain([4], dense(3, { activation: 'relu' }), dense(2)),
      'dense_1 has activation sigmoid here but relu there',
    ],
    [
      chain([4], dense(2, { activation: 'sigmoid' })),
      chain([4], dense(2)),
      'dense_1 has activation sigmoid here but softmax or none there',
    ],
    [chain([4], dense(3), dense(2)), chain([4], dense(5), dense(2)), 'dense_1 has units 3 here but 5 there'],
    [chain([4], dense(3), dense(2)), chain([4], dense(3)), 'the layer after dense_1 is Dense here but none there'],
    [chain([4], dense(2, { use_bias: false })), chain([4], dense(2)), 'dense_1 has use_bias false here but true there'],
    [chain([4], dense(2)), chain([5], dense(2)), 'dense_1 has input 4 here but 5 there'],
    [image(conv({ strides: 2 })), image(conv()), 'conv2d_1 has strides 2x2 here but 1x1 there'],
    [image(conv({ padding: 'same' })), image(conv()), 'conv2d_1 has padding same here but valid there'],
    [
      image(layer('MaxPooling2D')),
      image(layer('AveragePooling2D')),
      'the layer after the input is MaxPooling2D here but AveragePooling2D there',
    ],
    [
      image(layer('MaxPooling2D')),
      image(layer('MaxPooling2D', { pool_size: 4 })),
      'max_pooling2d_1 has pool_size 2x2 here but 4x4 there',
    ],
  ])('%#', (one, other, told) => {
    expect(between(one, other)).toBe(told);
  });
});
