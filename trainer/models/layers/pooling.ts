import type { Tensor4D } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { fused } from './fused.ts';
import { invalidSetting, type Layer, type LayerCall, sequenceShape } from './layer.ts';
import { channelsOf, formatSchema, paddingSchema, type Sides, sidesSchema, windowsOf } from './windows.ts';

const schema = z.object({
  pool_size: sidesSchema.default([2, 2]),
  strides: sidesSchema.nullish(),
  padding: paddingSchema,
  data_format: formatSchema,
});

export const maxPooling: Layer = {
  prefix: 'max_pooling2d',
  specify: (config, inputShape) => specifyPooling(config, inputShape),
  call: ([x], call) => call.core.maxPool(x as Tensor4D, ...windowsIn(call)),
};

export const averagePooling: Layer = {
  prefix: 'average_pooling2d',
  specify(config, inputShape) {
    const spec = specifyPooling(config, inputShape);
    const { pool_size, strides } = spec.config;
    const reach = pool_size.map((side, axis) => (spec.outputShape[axis]! - 1) * strides[axis]! + side);
    if (reach[0]! > inputShape[0]! || reach[1]! > inputShape[1]!) {
      throw invalidSetting(
        'padding',
        'must be "valid" if windows extend past the edge, because backends would compute different gradients',
      );
    }
    return spec;
  },
  call: ([x], call) => call.core.avgPool(x as Tensor4D, ...windowsIn(call)),
};

/** Averages each channel over the whole image. */
export const globalAveragePooling = globalPooling(
  'global_average_pooling2d',
  (x, core) => fused(core, 'GlobalAverage', { x }, {}) ?? core.mean(x, [1, 2]),
);

/** Takes the maximum of each channel over the whole image. */
export const globalMaxPooling = globalPooling(
  'global_max_pooling2d',
  (x, core) => fused(core, 'GlobalMaximum', { x }, {}) ?? core.max(x, [1, 2]),
);

/** Averages over all positions of a sequence. */
export const globalAveragePooling1d: Layer = {
  prefix: 'global_average_pooling1d',
  specify(config, inputShape) {
    z.object({ data_format: formatSchema }).parse(config);
    const [, width] = sequenceShape(inputShape);
    return { config: {}, outputShape: [width], variables: [] };
  },
  call: ([x], { core }) => fused(core, 'GlobalAverage', { x }, {}) ?? core.mean(x!, 1),
};

function globalPooling(
  prefix: string,
  pool: (x: Tensor4D, core: LayerCall['core']) => ReturnType<Layer['call']>,
): Layer {
  return {
    prefix,
    specify(config, inputShape) {
      z.object({ data_format: formatSchema, keepdims: z.literal(false).optional() }).parse(config);
      return { config: {}, outputShape: [channelsOf(inputShape)], variables: [] };
    },
    call: ([x], { core }) => pool(x as Tensor4D, core),
  };
}

function specifyPooling(config: unknown, inputShape: readonly number[]) {
  const settings = schema.parse(config);
  const { pool_size, padding } = settings;
  const strides: Sides = settings.strides ?? pool_size;
  const channels = channelsOf(inputShape);
  const outputShape = [...windowsOf(inputShape, pool_size, { strides, padding }), channels];
  return { config: { pool_size, strides, padding }, outputShape, variables: [] };
}

function windowsIn({ config }: LayerCall): [size: Sides, strides: Sides, padding: 'valid' | 'same'] {
  return [config['pool_size'] as Sides, config['strides'] as Sides, config['padding'] as 'valid' | 'same'];
}
