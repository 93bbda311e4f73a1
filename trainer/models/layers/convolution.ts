import type { Tensor, Tensor4D } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { activate } from './activation.ts';
import { dimensionSchema, elementCount, invalidSetting, type Layer, type LayerCall, type LayerSpec } from './layer.ts';
import {
  effectiveWeights,
  pairedSetting,
  reparameterizationSettings,
  reparameterizeVariables,
  storedReparameterization,
} from './reparameterized-weights.ts';
import { biasOf, frozenIf, storedSettings, weightSettings, weightVariables } from './weights.ts';
import { channelsOf, formatSchema, paddingSchema, type Sides, sidesSchema, windowsOf } from './windows.ts';

const one = z.literal(1);
const undilated = z
  .union([one, z.tuple([one, one])], 'must be 1, because TensorFlow.js cannot differentiate dilated convolutions')
  .optional();

const windowSettings = {
  kernel_size: sidesSchema,
  strides: sidesSchema.default([1, 1]),
  padding: paddingSchema,
  data_format: formatSchema,
  dilation_rate: undilated,
  groups: z.literal(1, 'must be 1, because TensorFlow.js does not support grouped convolutions').optional(),
  ...weightSettings,
};

const schema = z.object({
  filters: dimensionSchema,
  ...windowSettings,
  ...reparameterizationSettings,
  ...pairedSetting,
});
const depthSchema = z.object({ ...windowSettings, depth_multiplier: dimensionSchema.default(1) });
const separableSchema = depthSchema.extend({ filters: dimensionSchema });

/** Initialization gain. Without an activation, a gain of 2 would double the variance per layer and cause divergence. */
const gainOf = (activation: unknown) => (activation === 'linear' ? 1 : 2);

/** A two-dimensional convolution. */
export const convolution: Layer = {
  prefix: 'conv2d',

  specify(config, inputShape) {
    const settings = schema.parse(config);
    const { filters, kernel_size, strides, padding, activation } = settings;
    const channels = channelsOf(inputShape);
    const outputShape = [...outputSize(inputShape, settings), filters];
    return {
      config: {
        filters,
        kernel_size,
        strides,
        padding,
        ...storedSettings(settings),
        ...storedReparameterization(settings),
      },
      outputShape,
      variables: reparameterizeVariables(
        weightVariables([...kernel_size, channels, filters], gainOf(activation), settings),
        settings,
      ),
      multiplyAdds: elementCount(outputShape) * elementCount(kernel_size) * channels,
    };
  },

  /**
   * The fused convolution in TensorFlow.js always computes the gradient of its input too, which is a twelfth of a
   * LeNet-5 step. If no earlier layer is trainable, the unfused operations avoid that work.
   */
  call([x], call) {
    const { core, config, variables, mode, needsInputGradient } = call;
    const { activation, kernel_size, filters } = config;
    const shape = [...(kernel_size as number[]), x!.shape.at(-1)!, Number(filters)];
    const filter = effectiveWeights(call, shape) as Tensor4D;
    const bias = config['use_bias'] === true ? variables[1] : undefined;
    const given = { x: x as Tensor4D, filter, ...stridesAndPadding(config) };
    if (activation === 'linear' && mode === 'train' && !needsInputGradient) {
      return withBias(core, core.conv2d(given.x, filter, given.strides, given.pad), bias);
    }
    // In training, fusing the activation does not help, because TensorFlow.js would split off activation and bias.
    const isFused = mode !== 'train' && ['linear', 'relu', 'elu'].includes(String(activation));
    const fused = isFused ? (activation as 'linear') : 'linear';
    const output = core.fused.conv2d({ ...given, ...(bias && { bias }), activation: fused });
    return activation === fused ? output : activate(output, activation, core);
  },
};

/** A depthwise convolution, which filters each channel separately. */
export const depthwiseConvolution: Layer = {
  prefix: 'depthwise_conv2d',

  specify(config, inputShape) {
    const settings = depthSchema.parse(config);
    const { kernel_size, strides, padding, activation, depth_multiplier } = settings;
    const channels = channelsOf(inputShape);
    const outputShape = [...outputSize(inputShape, settings), channels * depth_multiplier];
    return {
      config: { kernel_size, strides, padding, depth_multiplier, ...storedSettings(settings) },
      outputShape,
      variables: depthVariables(channels, gainOf(activation), settings),
      multiplyAdds: elementCount(outputShape) * elementCount(kernel_size),
    };
  },

  call([x], { core, config, variables }) {
    const [filter, bias] = variables as [Tensor4D, Tensor?];
    const { strides, pad } = stridesAndPadding(config);
    const output = core.depthwiseConv2d(x as Tensor4D, filter, strides, pad);
    return activate(withBias(core, output, bias), config['activation'], core);
  },
};

/** A depthwise convolution followed by a pointwise (1x1) convolution. */
export const separableConvolution: Layer = {
  prefix: 'separable_conv2d',

  specify(config, inputShape) {
    const settings = separableSchema.parse(config);
    const { filters, kernel_size, strides, padding, depth_multiplier, activation, trainable, use_bias } = settings;
    const channels = channelsOf(inputShape);
    const size = outputSize(inputShape, settings);
    const between = channels * depth_multiplier;
    const [depth] = depthVariables(channels, 1, { ...settings, use_bias: false });
    const point = weightVariables([1, 1, between, filters], gainOf(activation), { ...settings, use_bias: false });
    const variables = [
      depth!,
      { ...point[0]!, name: 'pointwise_kernel' },
      ...frozenIf(trainable === false, use_bias ? [biasOf(filters)] : []),
    ];
    return {
      config: { filters, kernel_size, strides, padding, depth_multiplier, ...storedSettings(settings) },
      outputShape: [...size, filters],
      variables,
      multiplyAdds: elementCount(size) * between * (elementCount(kernel_size) + filters),
    };
  },

  call([x], { core, config, variables }) {
    const [depth, point, bias] = variables as [Tensor4D, Tensor4D, Tensor?];
    const { strides, pad } = stridesAndPadding(config);
    const spread = core.depthwiseConv2d(x as Tensor4D, depth, strides, pad);
    return activate(withBias(core, core.conv2d(spread, point, 1, 'valid'), bias), config['activation'], core);
  },
};

/** A transposed convolution, which upsamples an image by its strides. */
export const transposedConvolution: Layer = {
  prefix: 'conv2d_transpose',

  specify(config, inputShape) {
    const settings = schema.extend({ output_padding: z.null().optional() }).parse(config);
    const { filters, kernel_size, strides, padding, activation } = settings;
    const channels = channelsOf(inputShape);
    const outputShape = [...grownSides(inputShape, kernel_size, strides, padding), filters];
    const [kernel, ...bias] = weightVariables([...kernel_size, channels, filters], gainOf(activation), settings);
    return {
      config: { filters, kernel_size, strides, padding, ...storedSettings(settings) },
      outputShape,
      // The kernel has the shape of the forward convolution's kernel, so input and output channels are swapped.
      variables: [{ ...kernel!, shape: [...kernel_size, filters, channels] }, ...bias],
      multiplyAdds: elementCount(inputShape) * elementCount(kernel_size) * filters,
    };
  },

  call([x], { core, config, variables }) {
    const [filter, bias] = variables as [Tensor4D, Tensor?];
    const { strides, pad } = stridesAndPadding(config);
    const [count, height, width] = x!.shape as [number, number, number];
    const sides = grownSides([height, width], filter.shape, strides, pad);
    const shape: [number, number, number, number] = [count, ...sides, filter.shape[2]];
    const output = core.conv2dTranspose(x as Tensor4D, filter, shape, strides, pad);
    return activate(withBias(core, output, bias), config['activation'], core);
  },
};

type WindowSettings = z.infer<typeof depthSchema>;

/** Returns the height and width of the output. */
function outputSize(
  inputShape: readonly number[],
  settings: Pick<WindowSettings, 'kernel_size' | 'strides' | 'padding'>,
): number[] {
  const { kernel_size, strides, padding } = settings;
  if (padding === 'same' && strides.some((stride, axis) => stride > kernel_size[axis]!)) {
    throw invalidSetting(
      'strides',
      'must not exceed the kernel size with "same" padding, because backends would pad differently',
    );
  }
  return windowsOf(inputShape, kernel_size, settings);
}

function depthVariables(channels: number, gain: number, settings: WindowSettings): LayerSpec['variables'] {
  const { kernel_size, depth_multiplier, trainable, use_bias, deviation } = settings;
  const initializer = { mean: 0, deviation: deviation ?? Math.sqrt(gain / elementCount(kernel_size)) };
  const shape = [...kernel_size, channels, depth_multiplier];
  const kernel = { name: 'depthwise_kernel', shape, role: 'kernel' as const, initializer };
  return frozenIf(trainable === false, use_bias ? [kernel, biasOf(channels * depth_multiplier)] : [kernel]);
}

function stridesAndPadding(config: LayerSpec['config']): { strides: Sides; pad: 'valid' | 'same' } {
  return { strides: config['strides'] as Sides, pad: config['padding'] as 'valid' | 'same' };
}

function withBias(core: LayerCall['core'], output: Tensor, bias: Tensor | undefined): Tensor {
  return bias === undefined ? output : core.add(output, bias);
}

/** Returns the height and the width of a transposed convolution's output. */
function grownSides(image: readonly number[], kernel: readonly number[], strides: Sides, padding: string): Sides {
  const overhang = (axis: number) => (padding === 'same' ? 0 : Math.max(kernel[axis]! - strides[axis]!, 0));
  return strides.map((stride, axis) => image[axis]! * stride + overhang(axis)) as Sides;
}
