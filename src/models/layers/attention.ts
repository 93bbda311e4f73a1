import type { Tensor, Tensor2D, Tensor4D } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { fused } from './fused.ts';
import { biasOf, frozenIf, learningSettings } from './kernel.ts';
import { type Layer, type LayerCall, sideSchema, unusable } from './layer.ts';

const schema = z.object({
  num_heads: sideSchema,
  /** Whether a place sees only itself and those before it, as the next token asks for. */
  causal: z.boolean().default(false),
  use_bias: z.boolean().default(true),
  ...learningSettings,
});

/** Far below what a score can be, and far from what float32 cannot hold. */
const UNSEEN = -1e9;

/**
 * Every place of a text takes up what others hold, by how well its query fits their keys, in several heads at once (Vaswani et al., Attention is
 * all you need, 2017, section 3.2). Queries, keys and values come of one kernel.
 */
export const attention: Layer = {
  prefix: 'multi_head_attention',

  specify(config, inputShape) {
    const { num_heads, causal, use_bias, trainable, deviation } = schema.parse(config);
    const [places, width] = inputShape as [number, number];
    if (inputShape.length !== 2) throw unusable('input', `has the shape [${inputShape}] and must be [places, width]`);
    if (width % num_heads !== 0)
      throw unusable('num_heads', `is ${num_heads}, which does not divide the width ${width}`);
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
      config: {
        num_heads,
        causal,
        use_bias,
        ...(trainable === false && { trainable }),
        ...(deviation !== undefined && { deviation }),
      },
      outputShape: inputShape,
      variables: frozenIf(trainable === false, variables),
      multiplyAdds: places * width * (4 * width + 2 * places),
    };
  },

  call([x], { core, config, variables }) {
    const [, places, width] = x!.shape as [number, number, number];
    const [qkvKernel, qkvBias, outputKernel, outputBias] = (
      config['use_bias'] === true ? variables : [variables[0], undefined, variables[1], undefined]
    ) as [Tensor2D, Tensor | undefined, Tensor2D, Tensor | undefined];
    const rows = core.reshape(x!, [-1, width]) as Tensor2D;
    const qkv = core.fused.matMul({ a: rows, b: qkvKernel, ...(qkvBias && { bias: qkvBias }) });
    const joined = attend(core, qkv, {
      places,
      heads: config['num_heads'] as number,
      causal: config['causal'] === true,
    });
    const output = core.fused.matMul({ a: joined, b: outputKernel, ...(outputBias && { bias: outputBias }) });
    return core.reshape(output, x!.shape);
  },
};

/** Every head's mixture of values, side by side, by rows that hold queries, keys and values. */
function attend(
  core: LayerCall['core'],
  qkv: Tensor,
  { places, heads, causal }: { places: number; heads: number; causal: boolean },
): Tensor2D {
  const atOnce = fused(core, 'Attend', { x: qkv }, { places, heads, causal });
  if (atOnce) return atOnce as Tensor2D;
  const width = qkv.shape[1]! / 3;
  const [queries, keys, values] = core
    .split(qkv, 3, 1)
    .map((part) => core.transpose(core.reshape(part, [-1, places, heads, width / heads]), [0, 2, 1, 3])) as [
    Tensor4D,
    Tensor4D,
    Tensor4D,
  ];
  const scores = core.mul(core.matMul(queries, keys, false, true), 1 / Math.sqrt(width / heads));
  const seen = causal ? core.add(scores, ahead(core, places)) : scores;
  const mixed = core.transpose(core.matMul(core.softmax(seen), values), [0, 2, 1, 3]);
  return core.reshape(mixed, [-1, width]);
}

/** [places, places]: zero where a row's place sees a column's. */
function ahead(core: LayerCall['core'], places: number): Tensor {
  const mask = new Float32Array(places ** 2);
  for (let row = 0; row < places; row++) mask.fill(UNSEEN, row * places + row + 1, (row + 1) * places);
  return core.tensor(mask, [places, places]);
}
