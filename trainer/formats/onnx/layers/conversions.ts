import type { LayerName } from '../../../models/layers/layers.ts';
import { activation, dropout, elu, leakyRelu, prelu, relu, softmax } from './activation.ts';
import { attention } from './attention.ts';
import type { Conversion } from './conversion.ts';
import { convolution, depthwiseConvolution, separableConvolution, transposedConvolution } from './convolution.ts';
import { dense } from './dense.ts';
import { embedding, positionEmbedding, tiedLogits } from './embedding.ts';
import { add, concatenate, multiply } from './merging.ts';
import { batchNormalization, groupNormalization, layerNormalization } from './normalization.ts';
import { averagePooling, globalAveragePooling, globalMaxPooling, maxPooling } from './pooling.ts';
import { reshape, zeroPadding } from './reshaping.ts';

/** The conversion of every layer in trainer/models/layers/layers.ts. */
export const conversions: Readonly<Record<LayerName, Conversion>> = {
  Dense: dense,
  Conv2D: convolution,
  DepthwiseConv2D: depthwiseConvolution,
  SeparableConv2D: separableConvolution,
  Conv2DTranspose: transposedConvolution,
  MaxPooling2D: maxPooling,
  AveragePooling2D: averagePooling,
  GlobalAveragePooling2D: globalAveragePooling,
  GlobalMaxPooling2D: globalMaxPooling,
  GlobalAveragePooling1D: globalAveragePooling,
  ZeroPadding2D: zeroPadding,
  Flatten: reshape,
  Reshape: reshape,
  BatchNormalization: batchNormalization,
  LayerNormalization: layerNormalization,
  GroupNormalization: groupNormalization,
  Dropout: dropout,
  Embedding: embedding,
  PositionEmbedding: positionEmbedding,
  MultiHeadAttention: attention,
  TiedLogits: tiedLogits,
  Add: add,
  Multiply: multiply,
  Concatenate: concatenate,
  Activation: activation,
  ReLU: relu,
  LeakyReLU: leakyRelu,
  PReLU: prelu,
  ELU: elu,
  Softmax: softmax,
};
