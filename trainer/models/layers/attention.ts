import type { Tensor, Tensor2D, Tensor4D } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { fused } from './fused.ts';
import { dimensionSchema, invalidSetting, type Layer, type LayerCall } from './layer.ts';
import { biasOf, frozenIf, learningSettings } from './weights.ts';

const schema = z.object({
  num_heads: dimensionSchema,
  /** Whether each position attends only to itself and earlier positions, as next-token prediction requires. */
  causal: z.boolean().default(false),
  use_bias: z.boolean().default(true),
  ...learningSettings,
});

/** Added to masked attention scores. Far below any real score, but safe from float32 overflow. */
const MASKED_SCORE = -1e9;
/** The scores of one sample then take 2 GiB. */
const MAX_SCORES = 2 ** 29;

/** Each backend's latest mask, so that it is uploaded once. */
const causalMasks = new WeakMap<object, Tensor>();

/**
 * Multi-head self-attention (Vaswani et al., "Attention is all you need", 2017, section 3.2). One weight matrix
 * projects to queries, keys and values.
 */
export const attention: Layer = {
  prefix: 'multi_head_attention',

  specify(config, inputShape) {
    const { num_heads, causal, use_bias, trainable, deviation } = schema.parse(config);
    const [places, width] = inputShape as [number, number];
    if (inputShape.length !== 2)
      throw invalidSetting('input', `expected the shape [length, width], got [${inputShape}]`);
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

/** Scaled dot-product attention. Each row of `qkv` holds a query, key and value. Returns the heads concatenated. */
function attend(
  core: LayerCall['core'],
  qkv: Tensor,
  { places, heads, causal }: { places: number; heads: number; causal: boolean },
): Tensor2D {
  const fusedResult = fused(core, 'Attend', { x: qkv }, { places, heads, causal });
  if (fusedResult) return fusedResult as Tensor2D;
  const width = qkv.shape[1]! / 3;
  const [queries, keys, values] = core
    .split(qkv, 3, 1)
    .map((part) => core.transpose(core.reshape(part, [-1, places, heads, width / heads]), [0, 2, 1, 3])) as [
    Tensor4D,
    Tensor4D,
    Tensor4D,
  ];
  const scores = core.mul(core.matMul(queries, keys, false, true), 1 / Math.sqrt(width / heads));
  const masked = causal ? core.add(scores, causalMask(core, places)) : scores;
  const mixed = core.transpose(core.matMul(core.softmax(masked), values), [0, 2, 1, 3]);
  return core.reshape(mixed, [-1, width]);
}

/** Returns the additive causal mask: 0 on and below the diagonal, `MASKED_SCORE` above it. */
function causalMask(core: LayerCall['core'], places: number): Tensor {
  const cached = causalMasks.get(core.backend());
  if (cached?.shape[0] === places) return cached;
  const mask = new Float32Array(places ** 2);
  for (let row = 0; row < places; row++) mask.fill(MASKED_SCORE, row * places + row + 1, (row + 1) * places);
  const kept = core.keep(core.tensor(mask, [places, places]));
  cached?.dispose();
  causalMasks.set(core.backend(), kept);
  return kept;
}
