import type { StoredTensor } from '../../../src/compression/coded-tensor.ts';
import { linearKMeans } from '../../../src/compression/quantizers/k-means.ts';
import { nearest, type Quantizer, toHalfCodebook } from '../../../src/compression/quantizers/quantizer.ts';
import { seededRandom } from '../../../src/support/random.ts';
import type { Container } from '../../../trainer/formats/mur/container.ts';
import type { Usage } from '../../../trainer/formats/mur/usage.ts';
import { initialParameters } from '../../../trainer/models/initial-parameters.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { network } from '../../../trainer/models/network.ts';
import { behind, chain, examples, graphs, layer } from '../../support/layer-examples.ts';

/** Returns a model whose biases, gains, statistics and adapters have left their initial values too. */
export function randomModel(given: unknown, usage?: Usage): Container {
  const { topology, layout } = modelSpecOf(given);
  const random = seededRandom('onnx');
  const parameters = initialParameters(layout, random);
  const tensors = layout.tensors.map(({ offset, size, initializer }) => {
    const entries = parameters.slice(offset, offset + size);
    return initializer.deviation > 0 ? entries : entries.map((entry) => entry + 0.4 * (random.uniform() - 0.5));
  });
  return { model: { name: 'random', topology }, fingerprint: '0123456789abcdef', tensors, ...(usage && { usage }) };
}

export function withTensors(container: Container, change: (entries: Float32Array) => StoredTensor): Container {
  const { tensors } = modelSpecOf(container.model.topology).layout;
  const isWeights = (index: number) => ['kernel', 'embedding', 'other'].includes(tensors[index]!.role);
  const changed = container.tensors.map((each, index) => (isWeights(index) ? change(each as Float32Array) : each));
  return { ...container, tensors: changed };
}

interface Quantization {
  readonly density?: number;
  readonly levels?: number;
  readonly quantizer?: Quantizer;
}

/** Prunes weights at random, and rounds the others to a codebook that is fitted to the first few. */
export function quantized(container: Container, options: Quantization = {}): Container {
  const { density = 1, levels = 16, quantizer = linearKMeans } = options;
  const random = seededRandom('pruning');
  return withTensors(container, (entries) => {
    const codebook = toHalfCodebook(quantizer.codebook(entries.subarray(0, 4096), levels));
    const codes = new Uint8Array(
      entries.map((entry) => (random.uniform() < density ? 1 + nearest(codebook, entry) : 0)),
    );
    return { codes, codebook };
  });
}

const image = [5, 6, 4];
const sequence = [5, 4];

/** Settings that the layer contract does not try, and that change a conversion. */
const furtherExamples: typeof examples = {
  Dense: [
    [[4], { units: 5, lora_rank: 2, activation: 'tanh' }],
    [sequence, { units: 5, lora_rank: 2, hashed_to: 9 }],
    [[4], { units: 5, lora_rank: 2, weight_norm: true }],
    [image, { units: 3, use_bias: false }],
  ],
  Conv2D: [
    [image, { filters: 2, kernel_size: [2, 4], padding: 'same' }],
    [image, { filters: 2, kernel_size: 3, padding: 'same', strides: 2 }],
    [image, { filters: 2, kernel_size: [1, 2], strides: 3 }],
    [image, { filters: 2, kernel_size: 7, padding: 'same', hashed_to: 50, weight_norm: true }],
  ],
  DepthwiseConv2D: [[image, { kernel_size: [3, 2], strides: 2, padding: 'same', depth_multiplier: 3 }]],
  SeparableConv2D: [[image, { filters: 3, kernel_size: 3, strides: 2, padding: 'same', depth_multiplier: 2 }]],
  Conv2DTranspose: [
    [image, { filters: 2, kernel_size: [4, 3], strides: [2, 1], padding: 'same' }],
    [image, { filters: 2, kernel_size: [3, 2], strides: [2, 3], use_bias: false }],
    [image, { filters: 2, kernel_size: [1, 2], strides: [2, 3], padding: 'same' }],
  ],
  MaxPooling2D: [
    [image, { pool_size: 4, strides: 1, padding: 'same' }],
    [image, { pool_size: 2, strides: 4, padding: 'same' }],
  ],
  AveragePooling2D: [[image, { pool_size: [1, 2], padding: 'same' }]],
  BatchNormalization: [
    [sequence, { center: false, epsilon: 0.1 }],
    [[2, 3, 2, 4], { trainable: false }],
  ],
  LayerNormalization: [[image, { scale: false, epsilon: 0.1 }]],
  GroupNormalization: [
    [[6], { groups: 2, scale: false }],
    [sequence, { groups: -1, center: false }],
  ],
  Embedding: [[[2, 3], { input_dim: 7, output_dim: 3 }]],
  MultiHeadAttention: [[[5, 12], { num_heads: 3, causal: true }]],
  PReLU: [[image, { shared_axes: [2] }]],
  Softmax: [[image, {}]],
};

/** Branches whose channels are in different places when they merge, with a gate that is broadcast. */
const branches = network(image, (layers, x) => {
  const { Conv2D, Dense, GlobalAveragePooling2D, Reshape, Multiply, Add, Concatenate, ZeroPadding2D, Flatten } = layers;
  const convolved = Conv2D(x, { filters: 4, kernelSize: 3, padding: 'same', activation: 'swish' });
  const gate = Reshape(Dense(GlobalAveragePooling2D(convolved), { units: 4 }), { targetShape: [1, 1, 4] });
  const joined = Concatenate([Multiply([convolved, gate]), Add([x, convolved, gate]), x]);
  return Dense(Flatten(ZeroPadding2D(joined)), { units: 3 });
});

/** Models that contain every layer, with every setting that a conversion reads. `Scale` is not a registered layer. */
export const layerModels: readonly (readonly [name: string, topology: unknown])[] = [
  ...[...Object.entries(examples), ...Object.entries(furtherExamples)]
    .filter(([className]) => className !== 'Scale')
    .flatMap(([className, list]) =>
      list.map(([shape, config]) => {
        const topology = chain(shape, layer(className, config), ...behind);
        return [`${className} ${JSON.stringify(config)} on [${shape}]`, topology] as const;
      }),
    ),
  ...Object.entries(graphs),
  ['branches', branches.toJSON()],
];
