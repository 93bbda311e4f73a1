import type { Tensor } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { type FusedActivation, fused } from './fused.ts';
import type { Layer, LayerCall } from './layer.ts';

type Core = LayerCall['core'];

/**
 * Activation functions by their Keras names. Softmax is not listed: a final softmax is removed from the model, and one
 * in the middle must be a `Softmax` layer.
 */
const activations = {
  linear: (x) => x,
  relu: (x, core) => fused(core, 'Rectify', { x }, {}) ?? core.relu(x),
  relu6: (x, core) => clipped(x, core, 6),
  elu: (x, core) => core.elu(x),
  selu: (x, core) => inKernel('selu', x, core) ?? core.selu(x),
  sigmoid: (x, core) => inKernel('sigmoid', x, core) ?? core.sigmoid(x),
  tanh: (x, core) => inKernel('tanh', x, core) ?? core.tanh(x),
  softplus: (x, core) => inKernel('softplus', x, core) ?? core.softplus(x),
  softsign: (x, core) => core.div(x, core.add(core.abs(x), 1)),
  swish: (x, core) => gated(x, core, 1, 0),
  mish: (x, core) => inKernel('mish', x, core) ?? core.mul(x, core.tanh(core.softplus(x))),
  gelu: (x, core) =>
    inKernel('gelu', x, core) ?? core.mul(core.mul(x, 0.5), core.add(core.erf(core.mul(x, Math.SQRT1_2)), 1)),
  // The tanh approximation (Hendrycks and Gimpel, "Gaussian error linear units", 2016), written as x * sigmoid(2u).
  gelu_new: (x, core) => gated(x, core, 1.5957691216, 0.0713548163),
} satisfies Record<string, (x: Tensor, core: Core) => Tensor>;

/** Returns null if the backend has no kernel for the activation and its gradient. */
function inKernel(name: FusedActivation, x: Tensor, core: Core, parameter = 0): Tensor | null {
  return fused(core, 'Activate', { x }, { name, parameter });
}

function clipped(x: Tensor, core: Core, maxValue: number): Tensor {
  return inKernel('clipped', x, core, maxValue) ?? core.minimum(maxValue, core.relu(x));
}

/** Computes `x * sigmoid(linear * x + cubic * x^3)`. */
function gated(x: Tensor, core: Core, linear: number, cubic: number): Tensor {
  const fusedResult = fused(core, 'Gate', { x }, { linear, cubic });
  if (fusedResult) return fusedResult;
  const slope = cubic === 0 ? linear : core.add(core.mul(core.mul(x, x), cubic), linear);
  return core.mul(x, core.sigmoid(core.mul(x, slope)));
}

export type ActivationName = keyof typeof activations;
export const activationNames = Object.keys(activations) as [ActivationName, ...ActivationName[]];

/** Aliases used by other libraries. */
const synonyms: Readonly<Record<string, ActivationName>> = { silu: 'swish' };

export const activationSchema = z.preprocess(
  (given) => (typeof given === 'string' && Object.hasOwn(synonyms, given) ? synonyms[given] : given),
  z.enum(activationNames),
);

export function activate(x: Tensor, name: unknown, core: Core): Tensor {
  return activations[name as ActivationName](x, core);
}

export const activation = activationLayer(
  'activation',
  z.object({ activation: activationSchema }),
  (x, { config, core }) => activate(x, config['activation'], core),
  ({ activation }) => activation,
);

const zero = z.literal(0, 'must be 0, because TensorFlow.js supports no other value').nullish();

export const relu = activationLayer(
  'relu',
  z
    .object({
      max_value: z.number().positive().max(1e6).nullable().default(null),
      negative_slope: zero,
      threshold: zero,
    })
    .transform(({ max_value }) => ({ max_value })),
  (x, { config, core }) => {
    const maxValue = config['max_value'] as number | null;
    return maxValue === null ? activate(x, 'relu', core) : clipped(x, core, maxValue);
  },
  ({ max_value }) => (max_value === null ? 'relu' : max_value === 6 ? 'relu6' : `relu up to ${max_value}`),
);

export const leakyRelu = activationLayer(
  'leaky_relu',
  z.object({ alpha: z.number().min(0).max(100).default(0.3) }),
  (x, { config, core }) => {
    const alpha = config['alpha'] as number;
    return inKernel('leaky', x, core, alpha) ?? core.leakyRelu(x, alpha);
  },
  // Round the slope, because Keras stores it as float32.
  ({ alpha }) => (alpha === 0 ? 'relu' : `leaky relu of slope ${Number(alpha.toPrecision(6))}`),
);

/** ELU. TensorFlow.js supports only alpha = 1. */
export const elu = activationLayer(
  'elu',
  z.object({ alpha: z.literal(1).default(1) }),
  (x, { core }) => core.elu(x),
  () => 'elu',
);

/** Softmax over the last axis. */
export const softmax = activationLayer(
  'softmax',
  z.object({ axis: z.literal(-1, 'must be -1 (the last axis)').default(-1) }).transform(() => ({})),
  (x, { core }) => core.softmax(x),
  () => 'softmax',
);

/** @param describe Returns a description of the activation, which is its name in `activationNames` if it has one. */
function activationLayer<Config extends Record<string, unknown>>(
  prefix: string,
  schema: z.ZodType<Config>,
  compute: (x: Tensor, call: LayerCall) => Tensor,
  describe: (config: Config) => string,
): Layer {
  return {
    prefix,
    specify: (config, inputShape) => ({ config: schema.parse(config), outputShape: inputShape, variables: [] }),
    call: ([x], call) => compute(x!, call),
    activation: (config) => describe(config as Config),
  };
}
