import * as z from 'zod';
import { invalidSetting, type Layer } from './layer.ts';
import { frozenIf, learningSettings } from './weights.ts';

/** Parametric ReLU (He et al., ICCV 2015). It learns one negative slope per element, shared along `shared_axes`. */
export const prelu: Layer = {
  prefix: 'p_re_lu',
  specify(config, inputShape) {
    const schema = z.object({
      shared_axes: z.array(z.int().min(1).max(inputShape.length)).nullish(),
      trainable: learningSettings.trainable,
    });
    const { shared_axes: shared, trainable } = schema.parse(config);
    if (new Set(shared).size !== (shared?.length ?? 0))
      throw invalidSetting('shared_axes', 'contains a duplicate axis');
    const shape = inputShape.map((side, axis) => (shared?.includes(axis + 1) ? 1 : side));
    const alpha = { name: 'alpha', shape, role: 'other' as const, initializer: { mean: 0.25, deviation: 0 } };
    return {
      config: { ...(shared?.length && { shared_axes: shared }), ...(trainable === false && { trainable }) },
      outputShape: inputShape,
      variables: frozenIf(trainable === false, [alpha]),
    };
  },
  // Composed from ReLUs, because `prelu` in TensorFlow.js has a wrong gradient for shared slopes.
  call: ([x], { core, variables }) => core.sub(core.relu(x!), core.mul(variables[0]!, core.relu(core.neg(x!)))),
};
