import type { Tensor, Tensor2D } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { affine } from './dense.ts';
import { fused } from './fused.ts';
import { dimensionSchema, invalidSetting, type Layer, sequenceShape } from './layer.ts';
import { scaledAttention } from './scaled-attention.ts';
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

  call([x], { core, config, variables }) {
    const [, places, width] = x!.shape as [number, number, number];
    const [qkvKernel, qkvBias, outputKernel, outputBias] = (
      config['use_bias'] === true ? variables : [variables[0], undefined, variables[1], undefined]
    ) as [Tensor2D, Tensor | undefined, Tensor2D, Tensor | undefined];
    const rows = core.reshape(x!, [-1, width]) as Tensor2D;
    const qkv = affine(core, rows, qkvKernel, qkvBias);
    const settings = { places, heads: config['num_heads'] as number, causal: config['causal'] === true };
    const joined = (fused(core, 'Attend', { x: qkv }, settings) ?? scaledAttention(core, qkv, settings)) as Tensor2D;
    const output = affine(core, joined, outputKernel, outputBias);
    return core.reshape(output, x!.shape);
  },
};
