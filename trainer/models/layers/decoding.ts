/** How layers compute only some positions of one sequence, for text generation. */

import type { Tensor } from '@tensorflow/tfjs-core';
import { activation, elu, leakyRelu, relu, softmax } from './activation.ts';
import { attendToCache, attention } from './attention.ts';
import { dense } from './dense.ts';
import { dropout } from './dropout.ts';
import { embedding, positionEmbedding, tiedLogits } from './embedding.ts';
import type { DecodingStep, Layer, LayerCall, LayerSpec } from './layer.ts';
import { add, concatenate, multiply } from './merging.ts';
import { batchNormalization, layerNormalization } from './normalization.ts';
import { prelu } from './prelu.ts';

/** A layer's forward pass on consecutive positions, which are the axis after the batch. */
export interface Decoding {
  /** Set if a position's output depends on the inputs at earlier positions, which the layer then caches. */
  readonly looksBack?: true;
  call(inputs: readonly Tensor[], call: LayerCall, step: DecodingStep): Tensor;
}

/** Layers that, outside of training, apply the same function to the last axis at every position. */
const positionwise: ReadonlySet<Layer> = new Set([
  activation,
  add,
  batchNormalization,
  concatenate,
  dense,
  dropout,
  elu,
  layerNormalization,
  leakyRelu,
  multiply,
  relu,
  softmax,
  tiedLogits,
]);

/** Returns null if the layer needs the whole sequence, which is also assumed of any layer that is not named here. */
export function decodingOf(layer: Layer, config: LayerSpec['config'], inputShape: readonly number[]): Decoding | null {
  if (layer === embedding) return layer;
  // The last axis of a vector would be the positions themselves.
  if (inputShape.length < 2) return null;
  if (positionwise.has(layer)) return layer;
  if (layer === positionEmbedding || layer === prelu) return withRowsAtPositions(layer);
  return layer === attention && config['causal'] === true ? { looksBack: true, call: attendToCache } : null;
}

/** For a layer whose variable has a row for each position, or one row that they share. */
function withRowsAtPositions(layer: Layer): Decoding {
  return {
    call(inputs, call, { positions }) {
      const table = call.variables[0]!;
      return layer.call(inputs, {
        ...call,
        variables: [table.shape[0] === 1 ? table : call.core.gather(table, positions)],
      });
    },
  };
}
