import * as z from 'zod';
import { frozenIf, learningSettings } from './kernel.ts';
import { type Layer, unusable } from './layer.ts';

/** A ReLU that leaks by a learned slope for each entry, or each channel where `shared_axes` are all others (He et al., ICCV 2015). */
export const prelu: Layer = {
  prefix: 'p_re_lu',
  specify(config, inputShape) {
    const schema = z.object({
      shared_axes: z.array(z.int().min(1).max(inputShape.length)).nullish(),
      trainable: learningSettings.trainable,
    });
    const { shared_axes: shared, trainable } = schema.parse(config);
    if (new Set(shared).size !== (shared?.length ?? 0)) throw unusable('shared_axes', 'names an axis twice');
    const shape = inputShape.map((side, axis) => (shared?.includes(axis + 1) ? 1 : side));
    const alpha = { name: 'alpha', shape, role: 'other' as const, initializer: { mean: 0.25, deviation: 0 } };
    return {
      config: { ...(shared?.length && { shared_axes: shared }), ...(trainable === false && { trainable }) },
      outputShape: inputShape,
      variables: frozenIf(trainable === false, [alpha]),
    };
  },
  // As a sum: TensorFlow.js' own has a wrong gradient where a slope is shared.
  call: ([x], { core, variables }) => core.sub(core.relu(x!), core.mul(variables[0]!, core.relu(core.neg(x!)))),
};
