import type { Tensor } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { invalidSetting, type Layer, type LayerCall } from './layer.ts';

/** Adds its inputs element-wise, as in a skip connection. */
export const add = elementwise('add', (one, other, core) => core.add(one, other));

export const multiply = elementwise('multiply', (one, other, core) => core.mul(one, other));

/** Concatenates its inputs along the last axis. */
export const concatenate: Layer = {
  prefix: 'concatenate',
  merges: true,
  specify(config, ...shapes) {
    const rank = shapes[0]!.length;
    const axis = z.union([z.literal(-1), z.literal(rank)], 'must be -1 (the last axis)').default(-1);
    z.object({ axis }).parse(config);
    const before = shapes.map((shape) => shape.slice(0, -1).join('x'));
    if (new Set(before).size > 1) {
      throw invalidSetting('inputs', `must match in all but the last dimension, got ${before.join(', ')}`);
    }
    const width = shapes.reduce((sum, shape) => sum + shape.at(-1)!, 0);
    return { config: {}, outputShape: [...shapes[0]!.slice(0, -1), width], variables: [] };
  },
  call: (inputs, { core }) => core.concat([...inputs], -1),
};

function elementwise(prefix: string, merge: (one: Tensor, other: Tensor, core: LayerCall['core']) => Tensor): Layer {
  return {
    prefix,
    merges: true,
    specify(_config, ...shapes) {
      const [first] = shapes;
      // A dimension of size 1 is broadcast, as for a per-channel gate.
      const fits = (shape: readonly number[]) =>
        shape.length === first!.length && shape.every((side, axis) => side === first![axis] || side === 1);
      if (!shapes.every(fits)) {
        throw invalidSetting(
          'inputs',
          `have different shapes: ${shapes.map((shape) => shape.join('x')).join(' and ')}`,
        );
      }
      return { config: {}, outputShape: first!, variables: [] };
    },
    call: (inputs, { core }) => inputs.reduce((merged, input) => merge(merged, input, core)),
  };
}
