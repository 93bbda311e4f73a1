import type { Tensor, Tensor2D } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { zeros } from '../../../src/config/variable-layout.ts';
import { activate } from './activation.ts';
import { fused, hasFused } from './fused.ts';
import { dimensionSchema, elementCount, type Layer, type LayerCall } from './layer.ts';
import {
  effectiveWeights,
  reparameterizationSettings,
  reparameterizeVariables,
  storedReparameterization,
} from './reparameterized-weights.ts';
import { frozenIf, storedSettings, weightSettings, weightVariables } from './weights.ts';

/** Activations that TensorFlow.js can fuse with a matrix product outside of training. */
const FUSED: readonly unknown[] = ['linear', 'relu', 'elu'];

const schema = z.object({
  units: dimensionSchema,
  ...weightSettings,
  ...reparameterizationSettings,
  /** Rank of a LoRA adapter. If set, the layer's weights and bias are frozen and two low-rank matrices are trained. */
  lora_rank: dimensionSchema.nullish().transform((rank) => rank ?? undefined),
});

/** A fully connected layer, applied to the last axis. */
export const dense: Layer = {
  prefix: 'dense',

  specify(config, inputShape) {
    const settings = schema.parse(config);
    const { units, lora_rank: rank } = settings;
    const inputs = inputShape.at(-1)!;
    const variables = reparameterizeVariables(weightVariables([inputs, units], 2, settings), settings);
    const outputShape = [...inputShape.slice(0, -1), units];
    const kept = {
      units,
      ...storedSettings(settings),
      ...storedReparameterization(settings),
      ...(rank !== undefined && { lora_rank: rank }),
    };
    const multiplyAdds = elementCount(inputShape) * units;
    if (rank === undefined) return { config: kept, outputShape, variables, multiplyAdds };
    // B starts at zero, so the adapter initially has no effect (Hu et al., "LoRA", ICLR 2022, section 4.1).
    const down = { mean: 0, deviation: 1 / Math.sqrt(inputs) };
    return {
      config: kept,
      outputShape,
      variables: [
        ...frozenIf(true, variables),
        { name: 'lora_kernel_a', shape: [inputs, rank], role: 'kernel', initializer: down },
        { name: 'lora_kernel_b', shape: [rank, units], role: 'kernel', initializer: zeros },
      ],
      multiplyAdds: multiplyAdds + (elementCount(inputShape) + elementCount(outputShape)) * rank,
    };
  },

  call([x], { core, config, variables, mode }) {
    const base = config['lora_rank'] === undefined ? variables : variables.slice(0, -2);
    const [down, up] = variables.slice(base.length) as Tensor2D[];
    const shape = [x!.shape.at(-1)!, Number(config['units'])];
    const kernel = effectiveWeights({ core, config, variables: base }, shape) as Tensor2D;
    const bias = config['use_bias'] === true ? base[1] : undefined;
    const rows = core.reshape(x!, [-1, x!.shape.at(-1)!]) as Tensor2D;
    const adapted = down === undefined ? null : core.matMul(core.matMul(rows, down), up!);
    const activation = config['activation'];
    const output = product(core, rows, { kernel, bias, adapted, activation, mode });
    return x!.rank === 2 ? output : core.reshape(output, [...x!.shape.slice(0, -1), -1]);
  },
};

interface Parts {
  readonly kernel: Tensor2D;
  readonly bias: Tensor | undefined;
  readonly adapted: Tensor | null;
  readonly activation: unknown;
  readonly mode: LayerCall['mode'];
}

function product(core: LayerCall['core'], a: Tensor2D, { kernel: b, bias, adapted, activation, mode }: Parts): Tensor {
  if (adapted === null && mode !== 'train' && FUSED.includes(activation)) {
    return core.fused.matMul({ a, b, ...(bias && { bias }), activation: activation as 'linear' });
  }
  const whole = affine(core, a, b, bias);
  return activate(adapted === null ? whole : core.add(whole, adapted), activation, core);
}

/** Returns `a @ b + bias`. */
export function affine(core: LayerCall['core'], a: Tensor2D, b: Tensor2D, bias: Tensor | undefined): Tensor {
  // On TensorFlow, the fused product is seven more operators, and computes the gradient of a model's input too.
  if (!hasFused(core, 'AddBias')) return core.fused.matMul({ a, b, ...(bias && { bias }) });
  const x = core.matMul(a, b);
  return bias ? fused(core, 'AddBias', { x, bias }, {})! : x;
}
