/** Handles the Keras options that initialize, regularize or constrain a layer's weights. */

import * as z from 'zod';
import { configError } from '../../src/support/errors.ts';
import type { GraphLayer } from './layer-graph.ts';

type Settings = Readonly<Record<string, unknown>>;

const normalSchema = z.object({
  class_name: z.enum(['RandomNormal', 'TruncatedNormal']),
  config: z.object({ mean: z.literal(0), stddev: z.number().positive() }),
});

/** The standard deviation of a standard normal distribution that is truncated at 2. */
const TRUNCATED_DEVIATION = 0.8796;

/** Turns a normal initializer of a kernel or an embedding into the setting `deviation`. */
export function withInitializer(settings: Settings): Settings {
  // Keras 2 also lists an unused `kernel_initializer` for a depthwise convolution.
  const given =
    settings['depthwise_initializer'] ?? settings['kernel_initializer'] ?? settings['embeddings_initializer'];
  const normal = normalSchema.safeParse(given).data;
  if (normal === undefined) return settings;
  const scale = normal.class_name === 'TruncatedNormal' ? TRUNCATED_DEVIATION : 1;
  return { deviation: scale * normal.config.stddev, ...settings };
}

/** An initializer is given by its name, as JSON or as an object of TensorFlow.js. */
const kindSchema = z.union([
  z.string(),
  z.object({ class_name: z.string() }).transform(({ class_name }) => class_name),
  z
    .custom<object>((value) => value instanceof Object)
    .transform(({ constructor: own }) => Reflect.get(own, 'className')),
]);
const FIXED_VALUES = /_initializer (constant|identity|ones|zeros)$/i;
/** The fixed initializers that layers have by default, each after its option. */
const DEFAULT_VALUES = /^((gamma|moving_variance)_initializer ones|(alpha|beta|bias|moving_mean)_initializer zeros)$/i;

/**
 * Throws CONFIG_INVALID if a layer asks for particular initial values, which weights drawn from the seed would replace.
 *
 * @param hasWeights Whether the model comes with weights that the run could start from.
 */
export function refuseFixedInitializers(graph: readonly GraphLayer[], hasWeights: boolean): void {
  for (const { className, config } of graph) {
    for (const [key, value] of Object.entries(config)) {
      const option = `${key} ${kindSchema.safeParse(value).data}`;
      if (!FIXED_VALUES.test(option) || DEFAULT_VALUES.test(option)) continue;
      const problem = `the layer ${config['name']} (${className}) has the ${option}, but the run would draw its own initial weights`;
      const hint = hasWeights
        ? "set start to 'weights' to keep those of your model"
        : `remove ${key}, or set start to a file that has the weights`;
      throw configError('start', problem, hint);
    }
  }
}

/**
 * Throws CONFIG_INVALID if a layer has a regularizer or a constraint, because training would not apply it.
 *
 * @param where The layer, as an error message names it.
 * @param settings Its JSON settings, or the layer of TensorFlow.js itself.
 */
export function refuseRegularizers(where: string, settings: object): void {
  for (const [key, value] of Object.entries(settings)) {
    const kind = /^[a-z_]{1,32}(regularizer|constraint)$/i.exec(key)?.[1]?.toLowerCase();
    if (kind === undefined || value == null) continue;
    const instead = kind === 'regularizer' ? 'set training.weightDecay instead' : 'train without it';
    const hint = `remove ${key} and ${instead}, or use your own training loop`;
    throw configError(
      'model.topology',
      `${where} has the option ${key}, which the built-in trainer cannot apply`,
      hint,
    );
  }
}
