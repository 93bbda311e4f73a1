import { describe, expect, test } from 'vitest';
import { withPlainWeights } from '../../../trainer/formats/interchange/plain-weights.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { restructured } from '../../../trainer/models/structures.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';

/** Returns the weight shapes of a built-in model after applying a structure. */
function kernels(model: string, structure: string): string[] {
  const { layout } = modelSpecOf(restructured(topologyOf(model).topology, structure));
  return layout.tensors.filter(({ role }) => role === 'kernel').map(({ shape }) => shape.join('x'));
}

describe('structures', () => {
  test('low-rank factors a weight matrix into two with a quarter of its parameters', () => {
    expect(kernels('lenet-300-100', 'low-rank')).toEqual(['784x54', '54x300', '300x18', '18x100', '100x10']);
    const { nodes } = modelSpecOf(restructured(topologyOf('lenet-300-100').topology, 'low-rank'));
    expect(nodes.map(({ config }) => [config['activation'], config['use_bias']])).toEqual([
      ['linear', false],
      ['relu', true],
      ['linear', false],
      ['relu', true],
      ['linear', true],
    ]);
  });

  test('separable replaces convolutions that have several input channels', () => {
    expect(kernels('cifar10-cnn', 'separable')).toEqual([
      '3x3x3x16',
      ...['3x3x16x1', '1x1x16x32', '3x3x32x1', '1x1x32x64'],
      '1024x10',
    ]);
  });

  test('hashed keeps a quarter of the values of large matrices and their initial variance', () => {
    const { layout } = modelSpecOf(restructured(topologyOf('lenet-300-100').topology, 'hashed'));
    expect(layout.tensors.map(({ shape }) => shape.join('x'))).toEqual(['58800', '300', '7500', '100', '100x10', '10']);
    const [first] = layout.tensors;
    expect(first!.initializer.deviation * Math.sqrt(1 / 4)).toBeCloseTo(Math.sqrt(2 / 784), 6);
  });

  test('weight-norm learns a separate norm for each output', () => {
    const { layout } = modelSpecOf(restructured(topologyOf('lenet-5').topology, 'weight-norm'));
    expect(layout.tensors.slice(0, 3).map(({ name, shape }) => [name, shape.join('x')])).toEqual([
      ['conv2d_1/kernel', '5x5x1x20'],
      ['conv2d_1/bias', '20'],
      ['conv2d_1/kernel_length', '20'],
    ]);
  });

  test('crelu trains half of the filters and negates them for the other half', () => {
    expect(kernels('lenet-5', 'crelu')).toEqual(['5x5x1x10', '5x5x20x25', '800x500', '500x10']);
    const { topology } = topologyOf('lenet-5');
    const { layout } = modelSpecOf(restructured(topology, 'crelu'));
    const parameters = Float32Array.from({ length: layout.size }, (_, i) => i);
    const plain = withPlainWeights(restructured(topology, 'crelu'), parameters);
    expect(modelSpecOf(plain.topology)).toEqual(modelSpecOf(topology));
    expect(plain.parameters.subarray(0, 40)).toEqual(
      Float32Array.from({ length: 40 }, (_, i) => (i % 20 < 10 ? 1 : -1) * (10 * Math.floor(i / 20) + (i % 10))),
    );
  });

  test('weight norm beside a LoRA adapter becomes a plain kernel beside that adapter', () => {
    const layers = [
      { class_name: 'InputLayer', config: { batch_input_shape: [null, 2] } },
      { class_name: 'Dense', config: { units: 1, weight_norm: true, lora_rank: 1 } },
    ];
    const { topology } = modelSpecOf({ class_name: 'Sequential', config: { layers } });
    // The kernel, the bias, the length, and the two matrices of the adapter.
    const { parameters } = withPlainWeights(topology, Float32Array.of(300, 400, 7, 10, 1, 2, 3));
    expect(parameters).toEqual(Float32Array.of(6, 8, 7, 1, 2, 3));
  });

  test('preserve skip connections', () => {
    const { nodes, outputShape } = modelSpecOf(restructured(topologyOf('resnet-8').topology, 'separable'));
    const whole = modelSpecOf(topologyOf('resnet-8').topology);
    expect(nodes.map(({ inputs }) => inputs)).toEqual(whole.nodes.map(({ inputs }) => inputs));
    expect(outputShape).toEqual(whole.outputShape);
  });

  test('need a known name and a layer to apply to', () => {
    expect(() => kernels('lenet-300-100', 'separable')).toThrow(/^structure: separable does not apply to any layer/);
    expect(() => kernels('lenet-300-100', 'thin')).toThrow(/^structure: expected one of "low-rank", "separable"/);
  });
});
