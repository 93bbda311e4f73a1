import type { Tensor, Tensor2D } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { affine } from './dense.ts';
import { fused } from './fused.ts';
import {
  type DecodingStep,
  dimensionSchema,
  invalidSetting,
  type Layer,
  type LayerCall,
  sequenceShape,
} from './layer.ts';
import { cachedAttention, scaledAttention } from './scaled-attention.ts';
import { biasOf, frozenIf, learningSettings, storedLearning } from './weights.ts';

const schema = z.object({
  num_heads: dimensionSchema,
  /** Whether each position attends only to itself and earlier positions, as next-token prediction requires. */
  causal: z.boolean().default(false),
  use_bias: z.boolean().default(true),
  ...learningSettings,
});

/** The scores of one sample then take 2 GiB. */
const MAX_SCORES = 2 ** 29;

/**
 * Multi-head self-attention (Vaswani et al., "Attention is all you need", 2017, section 3.2). One weight matrix
 * projects to queries, keys and values.
 */
export const attention: Layer = {
  prefix: 'multi_head_attention',

  specify(config, inputShape) {
    const { num_heads, causal, use_bias, trainable, deviation } = schema.parse(config);
    const [places, width] = sequenceShape(inputShape);
    if (width % num_heads !== 0) {
      throw invalidSetting('num_heads', `is ${num_heads}, which does not divide the width ${width}`);
    }
    if (num_heads * places ** 2 > MAX_SCORES)
      throw invalidSetting(
        'input',
        `${places} positions and ${num_heads} heads exceed the limit of ${MAX_SCORES} scores`,
      );
    const initializer = { mean: 0, deviation: deviation ?? 1 / Math.sqrt(width) };
    const kernel = (name: string, units: number) => ({
      name,
      shape: [width, units],
      role: 'kernel' as const,
      initializer,
    });
    const bias = (name: string, units: number) => (use_bias ? [{ ...biasOf(units), name }] : []);
    const variables = [
      { ...kernel('qkv_kernel', 3 * width), kernels: 3 },
      ...bias('qkv_bias', 3 * width),
      kernel('output_kernel', width),
      ...bias('output_bias', width),
    ];
    return {
      config: { num_heads, causal, use_bias, ...storedLearning({ trainable, deviation }) },
      outputShape: inputShape,
      variables: frozenIf(trainable === false, variables),
      multiplyAdds: places * width * (4 * width + 2 * places),
      savedEntries: 6 * places * width,
      attentionScores: num_heads * places ** 2,
    };
  },

  call([x], call) {
    const { core, config } = call;
    const settings = { places: x!.shape[1]!, heads: config['num_heads'] as number, causal: config['causal'] === true };
    return projected(
      x!,
      call,
      (qkv) => fused(core, 'Attend', { x: qkv }, settings) ?? scaledAttention(core, qkv, settings),
    );
  },
};

/** The forward pass of causal attention for positions that follow the cached ones. */
export function attendToCache([x]: readonly Tensor[], call: LayerCall, step: DecodingStep): Tensor {
  const settings = { heads: call.config['num_heads'] as number, queries: step.isLastOnly ? 1 : x!.shape[1]! };
  return projected(x!, call, (qkv) => cachedAttention(call.core, qkv, step, settings));
}

/** Applies the layer's two projections around `attend`, which maps rows of queries, keys and values to rows of outputs. */
function projected(x: Tensor, { core, config, variables }: LayerCall, attend: (qkv: Tensor) => Tensor): Tensor {
  const [count, , width] = x.shape as [number, number, number];
  const [qkvKernel, qkvBias, outputKernel, outputBias] = (
    config['use_bias'] === true ? variables : [variables[0], undefined, variables[1], undefined]
  ) as [Tensor2D, Tensor | undefined, Tensor2D, Tensor | undefined];
  const qkv = affine(core, core.reshape(x, [-1, width]) as Tensor2D, qkvKernel, qkvBias);
  return core.reshape(affine(core, attend(qkv) as Tensor2D, outputKernel, outputBias), [count, -1, width]);
}
