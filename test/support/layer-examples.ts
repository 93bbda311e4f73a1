import { activationNames } from '../../trainer/models/layers/activation.ts';

type Example = readonly [inputShape: readonly number[], config: object];
export const row = [4];
const image = [4, 5, 2];
const text = [5, 4];

/** Settings to try each registered layer with. */
export const examples: Readonly<Record<string, readonly Example[]>> = {
  Dense: [
    ...activationNames.map((activation): Example => [row, { units: 5, activation }]),
    [row, { units: 3, use_bias: false }],
    [[2, 3], { units: 4, activation: 'relu' }],
    [row, { units: 5, hashed_to: 7 }],
    [row, { units: 5, weight_norm: true }],
    [row, { units: 3, weight_norm: true, hashed_to: 6, use_bias: false, activation: 'tanh' }],
  ],
  Conv2D: [
    [image, { filters: 2, kernel_size: 2 }],
    [image, { filters: 2, kernel_size: 2, use_bias: false }],
    [image, { filters: 2, kernel_size: 2, activation: 'relu' }],
    [image, { filters: 2, kernel_size: 2, activation: 'tanh' }],
    [image, { filters: 2, kernel_size: 3, padding: 'same', strides: [1, 2] }],
    [image, { filters: 3, kernel_size: 2, weight_norm: true, activation: 'relu' }],
    [image, { filters: 3, kernel_size: 2, hashed_to: 9 }],
    [image, { filters: 4, kernel_size: 2, paired: true, activation: 'tanh' }],
  ],
  DepthwiseConv2D: [
    [image, { kernel_size: 2 }],
    [image, { kernel_size: 3, padding: 'same', depth_multiplier: 2, activation: 'tanh' }],
    [image, { kernel_size: 2, strides: 2, use_bias: false }],
  ],
  SeparableConv2D: [
    [image, { filters: 3, kernel_size: 2 }],
    [image, { filters: 2, kernel_size: 3, padding: 'same', use_bias: false, activation: 'tanh' }],
  ],
  Conv2DTranspose: [
    [image, { filters: 3, kernel_size: 2 }],
    [image, { filters: 2, kernel_size: 3, strides: 2, padding: 'same', activation: 'tanh' }],
  ],
  MaxPooling2D: [
    [image, {}],
    [image, { pool_size: [2, 3], strides: 2, padding: 'same' }],
  ],
  AveragePooling2D: [
    [image, {}],
    [image, { strides: 1 }],
  ],
  GlobalAveragePooling2D: [[image, {}]],
  GlobalMaxPooling2D: [[image, {}]],
  GlobalAveragePooling1D: [[text, {}]],
  ZeroPadding2D: [
    [image, {}],
    [
      image,
      {
        padding: [
          [1, 0],
          [0, 2],
        ],
      },
    ],
  ],
  BatchNormalization: [
    [row, {}],
    [image, { scale: false }],
  ],
  LayerNormalization: [
    [row, {}],
    [text, { center: false }],
  ],
  GroupNormalization: [
    [image, { groups: 2 }],
    [[2, 2, 4], { groups: 2 }],
  ],
  Dropout: [[row, { rate: 0.5 }]],
  Embedding: [[[5], { input_dim: 7, output_dim: 3 }]],
  PositionEmbedding: [[text, {}]],
  MultiHeadAttention: [
    [text, { num_heads: 2 }],
    [text, { num_heads: 1, causal: true, use_bias: false }],
  ],
  PReLU: [
    [row, {}],
    [image, { shared_axes: [1, 2] }],
  ],
  Softmax: [[row, {}]],
  Flatten: [[image, {}]],
  Reshape: [[[2, 3], { target_shape: [3, 2] }]],
  Activation: activationNames.map((activation) => [row, { activation }]),
  ReLU: [
    [row, {}],
    [row, { max_value: 1 }],
  ],
  LeakyReLU: [[row, { alpha: 0.2 }]],
  ELU: [[row, { alpha: 1 }]],
  Scale: [
    [row, {}],
    [image, {}],
  ],
};

export const layer = (class_name: string, config: object = {}) => ({ class_name, config });
const input = (shape: readonly number[]) => layer('InputLayer', { batch_input_shape: [null, ...shape] });
export const chain = (shape: readonly number[], ...list: object[]) => ({
  class_name: 'Sequential',
  config: { layers: [input(shape), ...list] },
});
/** Whatever comes out becomes three logits. */
export const behind = [layer('Reshape', { target_shape: [-1] }), layer('Dense', { units: 3 })];

/** Layers, each with the names of those whose outputs it takes; the last is the output. */
const graph = (shape: readonly number[], ...list: [name: string, layer: object, ...from: string[]][]) => ({
  class_name: 'Functional',
  config: {
    layers: [['input', input(shape)] as (typeof list)[number], ...list].map(([name, each, ...from]) => ({
      ...each,
      name,
      inbound_nodes: from.length === 0 ? [] : [from.map((other) => [other, 0, 0, {}])],
    })),
    output_layers: [[list.at(-1)![0], 0, 0]],
  },
});

/** Two ways to the layer under test, one of which learns. */
const merging = (shape: readonly number[], subject: object) =>
  graph(
    shape,
    ['way', layer('Dense', { units: shape.at(-1)!, activation: 'tanh' }), 'input'],
    ['merged', subject, 'input', 'way'],
    ['flat', behind[0]!, 'merged'],
    ['logits', behind[1]!, 'flat'],
  );

/** Layers that take the outputs of several, or the variables of another. */
export const graphs: Readonly<Record<string, unknown>> = {
  Add: merging(text, layer('Add')),
  Multiply: merging(image, layer('Multiply')),
  Concatenate: merging(text, layer('Concatenate')),
  TiedLogits: chain(
    [5],
    layer('Embedding', { name: 'tokens', input_dim: 7, output_dim: 3 }),
    layer('TiedLogits', { units: 7, tied_to: 'tokens' }),
    ...behind,
  ),
};
