import { activation, elu, leakyRelu, relu, softmax } from './activation.ts';
import { attention } from './attention.ts';
import { convolution, depthwiseConvolution, separableConvolution, transposedConvolution } from './convolution.ts';
import { dense } from './dense.ts';
import { dropout } from './dropout.ts';
import { embedding, positionEmbedding, tiedLogits } from './embedding.ts';
import type { Layer } from './layer.ts';
import { add, concatenate, multiply } from './merging.ts';
import { batchNormalization, groupNormalization, layerNormalization } from './normalization.ts';
import {
  averagePooling,
  globalAveragePooling,
  globalAveragePooling1d,
  globalMaxPooling,
  maxPooling,
} from './pooling.ts';
import { prelu } from './prelu.ts';
import { flatten, reshape, zeroPadding } from './reshaping.ts';

const members = [
  ['Dense', dense],
  ['Conv2D', convolution],
  ['DepthwiseConv2D', depthwiseConvolution],
  ['SeparableConv2D', separableConvolution],
  ['Conv2DTranspose', transposedConvolution],
  ['MaxPooling2D', maxPooling],
  ['AveragePooling2D', averagePooling],
  ['GlobalAveragePooling2D', globalAveragePooling],
  ['GlobalMaxPooling2D', globalMaxPooling],
  ['GlobalAveragePooling1D', globalAveragePooling1d],
  ['ZeroPadding2D', zeroPadding],
  ['Flatten', flatten],
  ['Reshape', reshape],
  ['BatchNormalization', batchNormalization],
  ['LayerNormalization', layerNormalization],
  ['GroupNormalization', groupNormalization],
  ['Dropout', dropout],
  ['Embedding', embedding],
  ['PositionEmbedding', positionEmbedding],
  ['MultiHeadAttention', attention],
  ['TiedLogits', tiedLogits],
  ['Add', add],
  ['Multiply', multiply],
  ['Concatenate', concatenate],
  ['Activation', activation],
  ['ReLU', relu],
  ['LeakyReLU', leakyRelu],
  ['PReLU', prelu],
  ['ELU', elu],
  ['Softmax', softmax],
] as const satisfies readonly (readonly [string, Layer])[];

/** The supported layers by Keras class name. All of them train on every backend. */
export const layers = new Map<string, Layer>(members);
export type LayerName = (typeof members)[number][0];
