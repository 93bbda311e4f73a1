import type { Layer } from '../../trainer/models/layers/layer.ts';

/** Multiplies each entry of the last dimension by a factor that it learns. */
export const scale: Layer = {
  prefix: 'scale',
  specify: (_config, inputShape) => ({
    config: {},
    outputShape: inputShape,
    variables: [
      { name: 'factor', shape: [inputShape.at(-1)!], role: 'other', initializer: { mean: 1, deviation: 0.1 } },
    ],
  }),
  call: ([x], { core, variables }) => core.mul(x!, variables[0]!),
};
